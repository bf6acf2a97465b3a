// Runs the steps with node-redis: PORT STEPS.
const { deepStrictEqual } = require("node:assert");
const { createClient } = require("redis");

(async () => {
  const client = createClient({ url: `redis://127.0.0.1:${process.argv[2]}` });
  await client.connect();
  await client.flushAll();
  for (const [call, expected] of require(process.argv[3])) {
    deepStrictEqual(await client.sendCommand(call), expected, call.join(" "));
  }
  await client.close();
  console.log("node-redis");
})();
