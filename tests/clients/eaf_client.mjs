// Tests of node/clients/javascript/eaf.mjs against a running cluster. tests/api/javascript.rs passes the addresses of a stopped and a running node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "../../node/clients/javascript/eaf.mjs";

const [stopped, node] = process.argv.slice(2);
const direct = connect(node);

/** Starts a proxy that passes each write on, and then mistreats the client. */
async function proxy(context, respond) {
  const server = createServer(async (request, response) => {
    if (request.method === "POST") {
      const headers = { "content-type": "application/json", "idempotency-key": request.headers["idempotency-key"] };
      await (await fetch(`http://${node}${request.url}`, { method: "POST", headers, body: await text(request) })).text();
    }
    respond(response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${server.address().port}`;
}

const settlement = (meterId) => ({ meterId, epoch: 7, consumption: 40, label: "meter" });
const booked = async (assetId) => (await direct.call("balancing.journal", { assetId, epoch: 7 })).statements.map(({ energy }) => energy);

const faults = {
  closed: (response) => response.destroy(),
  "bad gateway": (response) => response.writeHead(502).end("<h1>Bad Gateway</h1>"),
  "a login page": (response) => response.end("<h1>Please sign in</h1>"),
  silent: () => {},
  "cut off": (response) => response.req.method === "GET" && response.writeHead(response.req.url === "/healthz" ? 200 : 503).end(),
};
for (const [name, fault] of Object.entries(faults)) {
  test(`a write is booked once if the first node is ${name}`, async (context) => {
    await connect([await proxy(context, fault), node]).call("balancing.addSettlement", settlement(name));
    assert.deepEqual(await booked(name), [40]);
  });
}

test("an unanswered write names the key that repeats it", async (context) => {
  const client = connect(await proxy(context, faults.closed), { timeout: 200 });
  const error = await client.call("balancing.addSettlement", settlement("lost")).catch((error) => error);
  assert.equal(error.type, "no_answer");
  await direct.call("balancing.addSettlement", settlement("lost"), error.data);
  assert.deepEqual(await booked("lost"), [40]);
});

test("a limit is waited out, or thrown if waiting won't help in time", async (context) => {
  const script = [[429, "rate_limited", 1], [200], [429, "rate_limited", 60], [507, "low_resources"], [504], [507, "low_resources"]];
  const limited = await proxy(context, (response) => {
    const [status, code, seconds = 0] = response.req.method === "POST" ? script.shift() : [200];
    response.writeHead(status, { "gridseal-now": 1, "retry-after": seconds }).end(JSON.stringify({ error: { code } }));
  });
  const began = performance.now();
  await connect(limited).call("access.settings");
  assert.ok(performance.now() - began >= 1000);
  for (const type of ["rate_limited", "low_resources", "no_answer"]) {
    await assert.rejects(connect(limited).call("access.settings"), { type });
  }
});

test("two equal calls are two writes", async () => {
  await Promise.all([1, 2].map(() => direct.call("balancing.addSettlement", settlement("twice"))));
  assert.deepEqual(await booked("twice"), [40, 40]);
});

test("a call sends its parameters as they were when it was made", async () => {
  const params = settlement("reused");
  const calls = [10, 20].map((consumption) => direct.call("balancing.addSettlement", Object.assign(params, { consumption })));
  await Promise.all(calls);
  assert.deepEqual((await booked("reused")).sort(), [10, 20]);
});

test("a second seal returns EAF's message", async () => {
  assert.deepEqual(await direct.call("balancing.seal", { assetId: "seller1", epoch: 1337 }), { err: "balance already sealed" });
});

test("an unknown asset is empty, as in EAF", async () => {
  assert.equal(await direct.call("asset.get", { assetId: "nobody" }), undefined);
});

test("a cluster that isn't up is reported without retries", async () => {
  await assert.rejects(connect(stopped).call("asset.find"), { type: "unreachable" });
  assert.ok(await connect([stopped, node]).call("access.settings", null));
});

test("a redirect is not followed without the parameters", async (context) => {
  const moved = await proxy(context, (response) => response.writeHead(301, { location: `http://${node}/api/asset/find` }).end());
  await assert.rejects(connect(moved).call("asset.find", { q: "seller1" }), { code: 301 });
});

test("mistakes are thrown", async () => {
  await assert.rejects(direct.call("balancing.seal", { assetId: "a" }), { code: 422, type: "missing_parameter" });
  await assert.rejects(direct.call("tariff.prices"), { code: 404 });
  await assert.rejects(direct.call("../metrics"), /expected service.action/);
  await assert.rejects(direct.call("contract.add", { price: Number("0,12") }), /price is NaN/);
});

test("a token goes to another host in plain text only if that is accepted", () => {
  for (const exposed of ["192.0.2.1:3000", "http://127.0.0.1.example:3000"]) {
    assert.throws(() => connect([node, exposed], { token: "secret" }), /unencrypted/);
    connect(exposed, { token: "secret", accept: ["plain-text"] });
    connect(exposed);
  }
  connect([node, "localhost:3000", "[::1]:3000", "https://192.0.2.1:3000"], { token: "secret" });
});
