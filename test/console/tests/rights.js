// What a browser can do without the link, and with a read-only credential.

import assert from "node:assert/strict";
import { browserTest, cluster, download, stored } from "../fixture.js";

browserTest("a browser without the token sees no data", async (open) => {
  const { base } = await open();
  const stranger = await open(`${base}/buckets`);
  await stranger.page.getByRole("heading", { name: "Open the console's link" }).waitFor();
  stranger.excuse(/status of 401/);
});

browserTest("a read-only credential can browse and download, but not write", async (open) => {
  await cluster.run(["bucket", "create", "library"]);
  await cluster.run(["bucket", "set", "library", "--versioning", "enabled"]);
  await cluster.run(["put", "library/book.txt"], "first edition");
  await cluster.run(["put", "library/book.txt"], "second edition");
  await cluster.run(["client-credential", "reader", "--key", "data/cluster.key", "--rights", "*=r", "--out", "reader"]);
  const visit = await open((await cluster.console("--credential", "reader")).link);
  const { page } = visit;
  const changes = page.locator("main :is(a, button, label)", {
    hasText: /^\s*(Upload|Delete|Restore|New|Add|Remove|Drain|Rotate|Save)\b/,
  });

  const sections = page.getByRole("navigation", { name: "Sections" }).getByRole("link");
  for (const section of await sections.allInnerTexts()) {
    await sections.getByText(section, { exact: true }).click();
    await page.locator("[aria-current=page]", { hasText: section }).first().waitFor();
    await page.waitForLoadState();
    assert.deepEqual(await changes.allInnerTexts(), [], `${section} offers changes`);
  }
  await visit.goto("/buckets/browse", { bucket: "library" });
  assert.deepEqual(await changes.allInnerTexts(), []);
  await page.getByRole("link", { name: "book.txt" }).click();
  assert.equal(String((await download(page.locator("#download"))).content), "second edition");
  assert.deepEqual(await changes.allInnerTexts(), []);
  assert.deepEqual(visit.errors, []);

  // The request of the hidden Delete button is refused too.
  const status = await page.evaluate(
    async (url) => {
      const csrf = document.querySelector("meta[name=csrf-token]")?.getAttribute("content") ?? "";
      const response = await fetch(url, { method: "POST", body: new URLSearchParams({ csrf, confirmed: "yes" }) });
      return `${response.status} ${await response.text()}`;
    },
    visit.url("/buckets/delete", { bucket: "library", key: "book.txt" }),
  );
  assert.match(status, /^403 .*credential does not allow/s);
  assert.equal(await stored("library/book.txt"), "second edition");
  visit.excuse(/status of 403/);
});
