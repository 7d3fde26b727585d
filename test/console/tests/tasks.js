// Tasks on whole folders, public access, destinations, the mount command, and the behavior of forms.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { browserTest, cluster, download, stored } from "../fixture.js";
import { inspect } from "../pages.js";

/** @typedef {import("playwright-core").Page} Page */

const cannotMount = spawnSync("unshare", ["--mount", "test", "-w", "/dev/fuse"]).status !== 0 && "mounting needs root";

/**
 * Presses a button, and confirms in the dialog with a double click.
 *
 * @param {Page} page
 * @param {string} name
 */
async function confirm(page, name) {
  await page.waitForLoadState(); // The button opens a dialog only after the script of the page has run.
  await page.getByRole("button", { name }).first().click();
  await page.getByRole("dialog").getByRole("button").dblclick();
}

/**
 * Clicks a form's button again after the server has handled the first click, but before the browser has the response.
 *
 * @param {Page} page
 * @param {import("playwright-core").Locator} button
 */
async function clickTwice(page, button) {
  const box = await button.boundingBox();
  assert.ok(box);
  const handled = Promise.withResolvers();
  const clicked = Promise.withResolvers();
  await page.route(
    (url) => url.pathname.endsWith("/restore"),
    async (route) => {
      const response = await route.fetch({ maxRedirects: 0 });
      handled.resolve(null);
      await clicked.promise;
      await route.fulfill({ response });
    },
    { times: 1 },
  );
  await page.mouse.click(box.x + 5, box.y + 5);
  await handled.promise;
  await page.mouse.click(box.x + 5, box.y + 5);
  clicked.resolve(null);
}

/** @param {string} key */
async function countVersions(key) {
  return String(await cluster.run(["ls", "--versions", "--json", key]))
    .trim()
    .split("\n").length;
}

browserTest("a folder is uploaded, published, restored, returned to an earlier time and purged", async (open) => {
  await cluster.run(["bucket", "create", "album"]);
  await cluster.run(["bucket", "set", "album", "--versioning", "enabled"]);
  const local = join(cluster.dir, "trip");
  await mkdir(join(local, "day"), { recursive: true });
  await writeFile(join(local, "day", "a%20b.txt"), "first");
  const key = "album/trip/day/a%20b.txt";
  const folder = { bucket: "album", prefix: "trip/" };
  const address = `${cluster.s3}/album/trip/day/a%2520b.txt`;
  const visit = await open();
  const { page } = visit;
  await visit.goto("/buckets/browse", { bucket: "album" });
  await page.getByLabel("Upload a folder").setInputFiles(local);
  await page.getByText("1 of 1 uploaded").waitFor();
  const earlier = new Date(Math.floor(Date.now() / 1000) * 1000); // The return includes this whole second.
  await visit.goto("/buckets/object", { bucket: "album", key: "trip/day/a%20b.txt" });
  assert.equal((await download(page.getByRole("link", { name: "Download" }).first())).name, "a%20b.txt");

  await visit.goto("/buckets/browse", folder);
  assert.equal((await fetch(address)).status, 403);
  await confirm(page, "Make folder public");
  await page.locator("#public-link").waitFor();
  await inspect(page, "public-folder");
  await visit.goto("/buckets/public", { bucket: "album" });
  await inspect(page, "public-access");
  await page.waitForFunction((time) => Date.now() > time, earlier.getTime() + 1000);
  let response = await fetch(address);
  const deadline = Date.now() + 60_000; // The gateway caches the policy for a moment.
  while (response.status === 403 && Date.now() < deadline) response = await fetch(address);
  assert.equal(await response.text(), "first");

  await cluster.run(["put", key], "second");
  await visit.goto("/buckets/browse", folder);
  await confirm(page, "Delete folder");
  await page.getByText("Deleted 1 object.").waitFor();
  await page.getByRole("link", { name: "Show deleted" }).click();
  await page.waitForURL(/deleted/);
  await confirm(page, "Restore deleted objects");
  await page.getByText("Restored 1 object.").waitFor();
  assert.equal(await stored(key), "second");

  await page.getByRole("link", { name: "Restore or purge", exact: true }).click();
  // The cluster runs without TZ, so the test needs the zone of the system.
  const typed = spawnSync("date", ["-d", `@${earlier.getTime() / 1000}`, "+%FT%T"], {
    env: { PATH: process.env.PATH },
  });
  await page.getByLabel("Date and time").fill(String(typed.stdout).trim().replace(/:00$/, ""));
  await inspect(page, "versions");
  await page.getByRole("button", { name: "Preview the return" }).click();
  await page.getByRole("button", { name: "Return to this time" }).dblclick();
  await page.getByText("Restored 1 object.").waitFor();
  assert.equal(await stored(key), "first");

  await visit.goto("/buckets/object", { bucket: "album", key: "trip/day/a%20b.txt" });
  await page.getByRole("button", { name: "Restore" }).first().click();
  await clickTwice(page, page.getByRole("dialog").getByRole("button"));
  await page.getByText("Restored version").waitFor();
  assert.equal(await countVersions(key), 4, "a double click has stored two versions");

  await visit.goto("/buckets");
  const row = page.locator("#buckets tr", { hasText: "album" });
  await row.getByText("Public").waitFor();
  await inspect(page, "buckets");
  await row.getByRole("link", { name: "in old versions" }).click();
  await page.getByRole("button", { name: "Preview the purge" }).click();
  await page.getByText("This deletes 3 old versions").waitFor();
  await inspect(page, "purge");
  await page.getByLabel("to confirm").fill("album");
  await page.getByRole("button", { name: "Purge old versions" }).click();
  await page.getByText("Purged 3 old versions").waitFor();
  assert.equal(await countVersions(key), 1);
  await visit.goto("/buckets/browse", folder);
  await confirm(page, "End public access");
  await page.getByRole("button", { name: "Make folder public" }).waitFor();
});

browserTest("a destination is corrected and removed, and an error marks its field", async (open) => {
  const key = JSON.parse(String(await cluster.run(["user", "add", "mover", "--rights", "mover=rw", "--json"])));
  const secret = `${key.access_key}\n${key.secret_key}\n`;
  await cluster.run(["destination", "add", "typo", "s3", cluster.s3, "--secret", "-"], secret);
  const corrected = cluster.s3.replace("127.0.0.1", "localhost");
  const visit = await open();
  const { page } = visit;
  await visit.goto("/jobs");
  await page.getByRole("link", { name: "Destinations" }).click();
  await page.locator("#destinations").waitFor();
  await inspect(page, "destinations");
  await page.getByRole("link", { name: "Change typo" }).click();
  await page.getByLabel("Address of the store").fill(corrected);
  await page.getByRole("button", { name: "Save destination" }).click();
  await page.locator("#secret[aria-invalid=true]").waitFor();
  await inspect(page, "destination");
  await page.getByLabel("Access key").fill(key.access_key);
  await page.getByLabel("Secret key").fill(key.secret_key);
  await page.getByRole("button", { name: "Save destination" }).click();
  await page.locator("#destinations").getByText(corrected).waitFor();
  await confirm(page, "Remove typo");
  await page.getByText("Removed the destination typo.").waitFor();

  await visit.goto("/users/providers/new");
  await page.locator("#name").fill("login");
  await page.locator("#issuer").fill(cluster.s3);
  await page.getByRole("button", { name: "Add provider" }).click();
  await page.locator("#client-id[aria-invalid=true]").waitFor();
  assert.doesNotMatch(await page.getByRole("alert").innerText(), /--/);
  visit.excuse(/status of 400/);
});

browserTest(
  "the printed mount command gives the owner of a new file system access",
  async (open) => {
    const visit = await open();
    const { page } = visit;
    await visit.goto("/filesystems/new");
    await page.getByLabel("Name").fill("office");
    await page.getByLabel("User ID of the owner").fill("1234");
    await page.getByRole("button", { name: "Create file system" }).click();
    const command = await page.locator("#fs-office pre[data-user=root]").innerText();
    await inspect(page, "filesystems");
    const work =
      "setpriv --reuid 1234 --regid 1000 --clear-groups sh -c 'mkdir /mnt/office/films && echo x > /mnt/office/films/a'";
    await cluster.shell(`mount -t tmpfs none /mnt && ${command} && trap 'foci umount /mnt/office' EXIT && ${work}`);
    assert.match(String(await cluster.run(["du", "office"])), /2B +1 +films\//);
  },
  cannotMount,
);
