// Pages that change without a reload.

import assert from "node:assert/strict";
import { browserTest, cluster } from "../fixture.js";

/**
 * Returns the summary of the nodes, which every page has.
 *
 * @param {import("playwright-core").Page} page
 * @param {string} text
 */
function health(page, text) {
  return page.locator("[data-live=health-badge]").getByText(text, { exact: true });
}

browserTest("ten open tabs all load pages and receive updates", async (open) => {
  const visit = await open();
  const tabs = [visit.page];
  // Chromium allows six connections to a host, and in this test all tabs count as visible.
  while (tabs.length < 10) {
    const tab = await visit.page.context().newPage();
    await tab.goto(visit.url(tabs.length % 2 ? "/buckets" : "/nodes"));
    tabs.push(tab);
  }
  const node = cluster.nodes[1];
  process.kill(node.pid, "SIGKILL");
  try {
    for (const tab of tabs) await health(tab, "2 of 3 nodes up").waitFor();
  } finally {
    cluster.restart(node);
  }
  for (const tab of tabs) {
    await health(tab, "3 nodes up").waitFor();
    assert.ok(await tab.locator("#connection-lost").isHidden());
  }
});

browserTest("a killed node is marked, and then returns", async (open) => {
  const visit = await open();
  const { page } = visit;
  await visit.goto("/nodes");
  const node = cluster.nodes[0]; // The context lists this node first.
  const row = page.locator(`[data-node=${node.name}]`).first();
  await row.getByText(/^up$/i).first().waitFor();
  const link = row.getByRole("link").first();
  await link.focus();

  process.kill(node.pid, "SIGKILL");
  try {
    await row.getByText(/^down/i).first().waitFor();
    await health(page, "2 of 3 nodes up").waitFor();
    await cluster.run(["put", "degraded/a.txt"], "two replicas");
    const second = await open();
    await second.goto("/buckets/object", { bucket: "degraded", key: "a.txt" });
    assert.equal(await second.page.locator("#preview-text").textContent(), "two replicas");
  } finally {
    cluster.restart(node);
  }
  await row.getByText(/^up$/i).first().waitFor();
  await health(page, "3 nodes up").waitFor();
  assert.ok(await link.evaluate((a) => a === document.activeElement), "an update or a reload has moved the focus");
});

browserTest("an update that adds or removes a sibling keeps the focus", async (open) => {
  const { page } = await open();
  let html = "";
  await page.route(/\/live\?/, (route) => {
    const body = `data: ${JSON.stringify({ "health-badge": html })}\n\nevent: yield\ndata:\n\n`;
    return route.fulfill({ contentType: "text/event-stream", body });
  });
  let updates = 0;
  /** @param {string[]} elements */
  const show = async (...elements) => {
    const mark = `update ${++updates}`;
    html = `\n${elements.join("\n")}\n<i>${mark}</i>`;
    await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange"))); // The page subscribes again.
    await health(page, mark).waitFor();
  };
  for (const [sibling, button] of [
    ['<b id="sibling">sibling</b>', '<button id="kept">kept</button>'],
    ['<b id="sibling">sibling</b>', "<button>kept</button>"],
    ["<b>sibling</b>", '<button id="kept">kept</button>'],
  ]) {
    await show(sibling, button);
    await health(page, "kept").focus();
    for (const elements of [[button], [sibling, button]]) {
      await show(...elements);
      assert.equal(await page.locator("[data-live=health-badge]").innerHTML(), html);
      assert.equal(await page.locator("button:focus").count(), 1, `the focus is lost in ${elements} (${sibling})`);
    }
  }
});

browserTest("the mesh marks a killed node, and keeps the selected link", async (open) => {
  const visit = await open();
  const { page } = visit;
  await visit.goto("/mesh");
  await page.locator("[data-mesh=healthy]").waitFor();
  await page.locator("a.edge").first().press("Enter");
  const selection = page.getByRole("heading", { name: /^Link between/ });
  const selected = await selection.innerText();

  const node = cluster.nodes[2];
  process.kill(node.pid, "SIGKILL");
  try {
    await page.locator(`[data-mesh=degraded] .down[data-node=${node.name}]`).waitFor();
  } finally {
    cluster.restart(node);
  }
  await page.locator(`[data-node=${node.name}]:not(.down)`).waitFor();
  assert.equal(await selection.innerText(), selected);
});

browserTest("a banner appears while the console does not respond", async (open) => {
  const { link, child } = await cluster.console();
  const visit = await open(link);
  const banner = visit.page.getByRole("alert").getByText("Connection lost");
  await health(visit.page, "3 nodes up").waitFor();
  assert.ok(await banner.isHidden());

  child.kill("SIGSTOP");
  await banner.waitFor();
  child.kill("SIGCONT");
  await banner.waitFor({ state: "hidden" });
  assert.deepEqual(visit.errors, []);

  child.kill("SIGKILL");
  await banner.waitFor();
  await visit.page.close();
  visit.excuse(/net::ERR_.*\/live\?/);
});
