// A plant feeds 500 Wh into a seller, who owes a buyer 200 Wh under a PPA. Usage: node lesson.mjs [HOST:PORT...]
import { connect } from "./eaf.mjs";

const nodes = process.argv.slice(2);
const eaf_node = connect(nodes.length > 0 ? nodes : undefined);
const epoch = 1337;

await eaf_node.call("asset.upsert", { assetId: "production1", type: "balance", balancerule: { to: "seller1" } });
await eaf_node.call("asset.upsert", { assetId: "seller1", type: "balance", balancerule: { from: "bigbalancer", to: "bigbalancer" } });
// A cluster keeps its ledger, so a repeated or interrupted run must not add the contract or the value again.
if ((await eaf_node.call("meritorder.get", { assetId: "seller1" })).length === 0) {
  const terms = { direction: "to", energy: 200, load_min: 0, load_max: 20000, balanced: 0, status: "active" };
  await eaf_node.call("contract.add", { assetId: "seller1", partnerId: "buyer1", ...terms });
}
if ((await eaf_node.call("balancing.balance", { assetId: "production1", epoch })).transactions.length === 0) {
  await eaf_node.call("balancing.addSettlement", { meterId: "production1", epoch, consumption: 500, label: "virtual_1" });
}
for (const assetId of ["production1", "seller1"]) {
  await eaf_node.call("balancing.seal", { assetId, epoch });
}

/** @type {import("./eaf.mjs").Balance} */
const balance = await eaf_node.call("balancing.balance", { assetId: "seller1", epoch });
for (const { from, to, energy } of balance.transactions) {
  console.log(`${from} -> ${to}: ${energy} Wh`);
}
