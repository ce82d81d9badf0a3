//! The JavaScript module for EAF's users, under Node.js.

use std::process::Command;

use serde_json::json;

use crate::common::Plan;

const LESSON: &str = "production1 -> seller1: 500 Wh\nseller1 -> bigbalancer: 500 Wh\n\
                      seller1 -> buyer1: 200 Wh\nbigbalancer -> seller1: 200 Wh\n";

/// The calls of EAF's lesson 5 and of its preview, as CommonJS. `RECIPE` stands for the lines that start an
/// EAF node.
const COMMONJS_LESSON: &str = r#"
async function main() {
  RECIPE
  const [assetId, epoch] = ["seller1", 1337];
  await eaf_node.call("asset.upsert", { assetId: "production1", type: "balance", balancerule: { to: assetId } });
  await eaf_node.call("asset.upsert", { assetId, type: "balance", balancerule: { from: "bigbalancer", to: "bigbalancer" } });
  await eaf_node.call("contract.add", { assetId, partnerId: "buyer1", direction: "to", energy: 200, status: "active" });
  await eaf_node.call("balancing.addSettlement", { meterId: "production1", epoch, consumption: 500, label: "virtual_1" });
  await eaf_node.call("balancing.seal", { assetId: "production1", epoch });
  await eaf_node.call("balancing.seal", { assetId, epoch });

  // Throws if the recipe has turned the script into an ES module.
  const assert = require("node:assert/strict");
  const [preview] = await eaf_node.call("balancing.latestBalances", { assetId });
  assert.equal(preview.energy, -300);
  for (const { from, to, energy } of preview.transactions) console.log(`${from} -> ${to}: ${energy} Wh`);

  // `meritorder.set` neither modifies nor removes a contract.
  const [contract] = await eaf_node.call("meritorder.get", { assetId });
  for (const mol of [[{ ...contract, energy: 5 }], []]) {
    const [kept] = await eaf_node.call("meritorder.set", { assetId, mol });
    assert.deepEqual([kept.energy, kept.status], [200, "active"]);
  }
}
main();
"#;

#[track_caller]
fn node(script: &str, addresses: &[String]) -> String {
    let mut node = Command::new("node");
    node.current_dir(env!("CARGO_MANIFEST_DIR"))
        .arg(script)
        .args(addresses);
    let output = node.output().expect("Node.js is on the PATH");
    let [printed, error] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{printed}{error}");
    printed.into_owned()
}

#[test]
#[ignore = "needs Node.js: run by `.ci/run`"]
fn external_the_lesson_gets_its_four_transactions_twice_and_retries_book_once() {
    let mut cluster = Plan::nodes(3).start();
    let nodes = [1, 2, 3].map(|id| cluster.api(id));
    assert_eq!(node("node/clients/javascript/lesson.mjs", &nodes), LESSON);
    cluster.kill9(1);
    assert_eq!(node("node/clients/javascript/lesson.mjs", &nodes), LESSON);
    assert_eq!(cluster.ok(2, "balancing.late", &json!({})), json!([]));
    node("tests/clients/eaf_client.mjs", &nodes);
}

#[test]
#[ignore = "needs Node.js: run by `.ci/run`"]
fn external_the_manuals_recipe_works_in_a_commonjs_script() {
    let page = include_str!("../../docs/reference/eaf.md");
    let (_, rest) = page.split_once("```js\n").expect("the page has a recipe");
    let (recipe, _) = rest.split_once("```").expect("the recipe ends");
    // The test's node isn't at the default address.
    assert!(recipe.contains("connect()"), "{recipe}");
    let recipe = recipe.replace("connect()", "connect(process.argv.slice(2))");

    let cluster = Plan::nodes(1).start();
    let module = include_str!("../../node/clients/javascript/eaf.mjs");
    std::fs::write(cluster.path("eaf.mjs"), module).expect("the module is written");
    let script = cluster.path("lesson.cjs");
    std::fs::write(&script, COMMONJS_LESSON.replace("RECIPE", &recipe)).expect("the script is written");

    assert_eq!(
        node(script.to_str().expect("a UTF-8 path"), &[cluster.api(1)]),
        LESSON
    );
}

#[test]
#[ignore = "needs Node.js: run by `.ci/run`"]
fn external_clients_report_only_outcomes_that_they_know() {
    node("tests/clients/client_outcomes.mjs", &[]);
}

#[test]
#[ignore = "needs Node.js: run by `.ci/run`"]
fn external_an_interrupted_lesson_books_nothing_twice() {
    let cluster = Plan::nodes(1).start();
    let plant = json!({"assetId": "production1", "balancerule": {"to": "seller1"}});
    cluster.ok(1, "asset.upsert", &plant);
    let contract = json!({"assetId": "seller1", "partnerId": "buyer1", "direction": "to", "energy": 200});
    cluster.ok(1, "contract.add", &contract);
    let value = json!({"meterId": "production1", "epoch": 1337, "consumption": 500, "label": "virtual_1"});
    cluster.ok(1, "balancing.addSettlement", &value);
    assert_eq!(
        node("node/clients/javascript/lesson.mjs", &[cluster.api(1)]),
        LESSON
    );
}
