// Tests which outcome the JavaScript module and the web page report, against scripted servers. tests/api/javascript.rs runs it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect } from "../../node/clients/javascript/eaf.mjs";

const NOW = { "gridseal-now": 1 };
const reply = (status, headers, body) => (response) => response.writeHead(status, headers).end(body);
const refusal = (status, code, headers) => reply(status, { ...NOW, ...headers }, JSON.stringify({ error: { code, message: code } }));
const done = reply(200, NOW, '{"index": 7}');
const dropped = (response) => response.destroy();
const unacknowledged = {
  "a dropped connection": dropped,
  "a truncated response": reply(200, NOW, '{"ind'),
  "a login page": reply(200, {}, "<h1>Please sign in</h1>"),
  "another program's JSON": reply(200, { "content-type": "application/json" }, "{}"),
  "an empty 204": reply(204),
  "a proxy's 503": reply(503),
};

/** Answers each call with the script's next step, and repeats the last one. */
async function serve(context, ...script) {
  const calls = [];
  const server = createServer(async (request, response) => {
    if (request.method !== "POST") return done(response);
    await text(request);
    calls.push({ key: request.headers["idempotency-key"], at: performance.now() });
    script[Math.min(calls.length, script.length) - 1](response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return { address: `127.0.0.1:${server.address().port}`, calls, server };
}

const write = (nodes, timeout) => connect(nodes.map(({ address }) => address), { timeout }).call("balancing.addSettlement");
const UNKNOWN = { type: "no_answer", message: /may have taken effect/ };

for (const [name, fault] of Object.entries({ ...unacknowledged, "a node's 504": refusal(504, "outcome_unknown") })) {
  test(`after ${name}, a proxy's 404 is retried with the same key`, async (context) => {
    const node = await serve(context, fault, reply(404), done);
    assert.deepEqual(await write([node]), { index: 7 });
    assert.equal(new Set(node.calls.map(({ key }) => key)).size, 1);
    await assert.rejects(write([await serve(context, fault, reply(404))], 200), UNKNOWN);
  });
}

test("only a refusal that follows the key's lookup settles an unknown outcome", async (context) => {
  await assert.rejects(write([await serve(context, dropped, refusal(409, "gate_closed"))]), { type: "gate_closed" });
  for (const early of [refusal(507, "low_resources"), refusal(403, "unsigned_refused"), refusal(404, "unknown_action")]) {
    await assert.rejects(write([await serve(context, dropped, early)]), UNKNOWN);
  }
});

test("attempts without effect don't hide a refusal", async (context) => {
  const node = await serve(context, refusal(503, "no_leader"), refusal(408, "body_lost"), refusal(507, "low_resources"));
  const stopped = await serve(context);
  await once(stopped.server.close(), "close");
  await assert.rejects(write([stopped, node]), { type: "low_resources" });
});

test("a proxy's JSON is not taken for EAF's result", async (context) => {
  const proxy = await serve(context, reply(403, { "content-type": "application/json" }, '{"err": "sign in"}'));
  await assert.rejects(write([proxy]), { code: 403, type: "http_error", message: /sign in/ });
});

test("a node that requires HTTPS is a refusal once every node has said so", async (context) => {
  const httpsRequired = reply(400, { "content-type": "application/json" }, '{"error": {"code": "https_required"}}');
  const switched = await serve(context, httpsRequired);
  assert.deepEqual(await write([switched, await serve(context, done)]), { index: 7 });
  await assert.rejects(write([switched, await serve(context, httpsRequired)]), { code: 400, message: /https_required/ });
});

test("a redirect names its target", async (context) => {
  await assert.rejects(write([await serve(context, reply(302, { location: "/login" }))]), { code: 302, message: /redirect to \/login/ });
});

test("Retry-After on a 503 delays only the node that sent it", async (context) => {
  const electing = await serve(context, refusal(503, "no_leader", { "retry-after": 1 }), done);
  await write([electing]);
  assert.ok(electing.calls[1].at - electing.calls[0].at >= 990);
  const away = await serve(context, refusal(503, "no_leader", { "retry-after": 3600 }));
  await write([away, await serve(context, dropped, dropped, done)]);
  assert.equal(away.calls.length, 1);
  await assert.rejects(write([away]), { type: "no_answer", message: /had no effect/ });
});

test("the web page takes only a node's response for success", async (context) => {
  // Its imports add a token and reword refusals, and one of them needs a browser.
  const standIns = "const request = (...given) => fetch(...given); const sentence = (text) => text;";
  const source = standIns + readFileSync(new URL("../../node/core/server/src/page/node.js", import.meta.url), "utf8").replace(/^import .*/gm, "");
  const page = await import(`data:text/javascript,${encodeURIComponent(source)}`);
  const { address } = await serve(context, done, refusal(409, "not_due"), ...Object.values(unacknowledged));
  const realFetch = fetch;
  context.mock.method(globalThis, "fetch", (path, options) => realFetch(`http://${address}${path}`, options));
  assert.deepEqual(await page.command("balancing.correct", {}), { index: 7 });
  await assert.rejects(page.command("balancing.correct", {}), { code: "not_due" });
  for (const name of Object.keys(unacknowledged)) {
    await assert.rejects(page.command("balancing.correct", {}), /may have taken effect/, name);
  }
});
