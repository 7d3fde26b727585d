// The mesh page with the keyboard alone.

import assert from "node:assert/strict";
import { browserTest } from "../fixture.js";

/**
 * Presses Tab until an element that matches the selector has the focus.
 *
 * @param {import("playwright-core").Page} page
 * @param {string} selector
 */
async function tabTo(page, selector) {
  await page.locator(selector).first().waitFor({ state: "attached" });
  for (let presses = 0; (await page.locator(`${selector}:focus`).count()) === 0; presses++) {
    assert.ok(presses < 50, `Tab does not reach ${selector}`);
    await page.keyboard.press("Tab");
  }
}

/**
 * Presses Enter, and waits until the details of the link have the focus and list channels in both directions.
 *
 * @param {import("playwright-core").Page} page
 * @param {string} from
 * @param {string} to
 */
async function select(page, from, to) {
  await page.keyboard.press("Enter");
  const details = page.locator("#link:focus");
  await details.getByRole("heading", { name: `Link between ${from} and ${to}` }).waitFor();
  for (const node of [from, to]) {
    const channels = details.getByRole("group", { name: `Channels from ${node}` });
    await channels.getByRole("rowheader", { name: "ping 0" }).first().waitFor();
  }
}

browserTest("the keyboard selects a link in the mesh picture and in the matrix", async (open) => {
  const visit = await open();
  const { page } = visit;
  const focusedLink = async () => (await page.locator(":focus > title").textContent())?.split(":")[0];

  await visit.goto("/mesh");
  await page.locator("a.edge").nth(2).waitFor({ state: "attached" });
  await tabTo(page, "a.edge");
  await page.keyboard.press("Tab");
  assert.equal(await focusedLink(), "n1 and n3");
  await select(page, "n1", "n3");

  await visit.goto("/mesh", { view: "matrix" });
  await tabTo(page, "a.cell");
  assert.equal(await focusedLink(), "n1 to n2");
  for (const [key, link] of Object.entries({ ArrowUp: "n1 to n2", ArrowDown: "n3 to n2", ArrowLeft: "n3 to n1" })) {
    await page.keyboard.press(key);
    assert.equal(await focusedLink(), link, `after ${key}`);
  }
  await select(page, "n3", "n1");

  await visit.goto("/mesh", { view: "matrix", from: "n3", to: "n1" });
  await tabTo(page, "a.cell");
  assert.equal(await focusedLink(), "n3 to n1", "Tab does not stop at the selected cell");
});
