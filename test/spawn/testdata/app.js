// What Spawn's Node SDK can ask of its proxy. The program hosts actors, calls them, and fails if a result is wrong.
const assert = require("node:assert/strict");
const { setTimeout: pause } = require("node:timers/promises");
const { default: spawn, Kind, Value } = require("@eigr/spawn-sdk");

const system = spawn.createSystem("shop");
const clerk = system.buildActor({ name: "clerk", tags: { team: "red" } });
const cart = system.buildActor({ name: "cart", kind: Kind.UNNAMED });
const audit = system.buildActor({ name: "audit", channels: [{ topic: "sold", action: "add" }] });

function on(actor, name, handle) {
  actor.addAction({ name, payloadType: "json", responseType: "json" }, async (context, item) => handle(context, item));
}

for (const actor of [cart, audit]) {
  on(actor, "add", (context, item) => {
    const state = { items: [...(context.state.items ?? []), item.name] };
    return Value.of().state(state).response(state);
  });
}
on(clerk, "describe", (context) => Value.of().response({ team: context.tags.team, user: context.metadata.user }));
on(clerk, "forward", () => Value.of().forward({ actorName: "ada", action: "add" }));
on(clerk, "pipe", () => Value.of().response({ name: "bag" }).pipe({ actorName: "ada", action: "add" }));
on(clerk, "sell", (_, item) =>
  Value.of()
    .broadcast({ channel: "sold", payload: item })
    .effects([{ actorName: "bob", ref: "cart", action: "add", payload: item }]),
);
on(clerk, "fail", () => assert.fail("on purpose"));

const ask = (name, action, item = "", more = {}) => spawn.invoke(name, { action, payload: { name: item }, ...more });
const itemsOf = async (name, more) => (await spawn.invoke(name, { action: "getState", ...more })).items;

async function main() {
  assert.equal((await system.register()).status.message, "Accepted");
  await spawn.spawnActor("ada", { actorRef: "cart" });
  assert.deepEqual(await ask("ada", "add", "tea"), { items: ["tea"] });
  assert.equal(await ask("ada", "add", "jam", { async: true }), null);
  await ask("clerk", "forward", "oil");
  assert.deepEqual(await ask("clerk", "pipe"), { items: ["tea", "jam", "oil", "bag"] });
  assert.deepEqual(await ask("clerk", "describe", "", { metadata: { user: "eve" } }), { team: "red", user: "eve" });
  await assert.rejects(ask("clerk", "fail"), /failed with status 400/);
  await assert.rejects(ask("nobody", "add"), /no such actor/);
  await ask("clerk", "sell", "pen");
  while (!(await itemsOf("audit")) || !(await itemsOf("bob", { ref: "cart" }))) await pause(20);
  assert.deepEqual([await itemsOf("audit"), await itemsOf("bob")], [["pen"], ["pen"]]);
  process.exit(0);
}

main();
