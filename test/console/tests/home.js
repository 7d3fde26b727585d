// The first page and the setup forms of one server with four disks.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { join } from "node:path";
import { Cluster } from "../cluster.js";
import { browserTest, cluster } from "../fixture.js";
import { inspect } from "../pages.js";

/** @typedef {import("playwright-core").Page} Page */

const cannotMount = spawnSync("unshare", ["--mount", "true"]).status !== 0 && "mounting the disks needs root";

/**
 * @param {Page} page
 * @param {string} tone
 * @param {string} text
 */
function badge(page, tone, text) {
  return page.locator(`[data-live=health-badge] .badge.${tone}`, { hasText: text });
}

/**
 * Schedules a backup to the shared cluster, after a mistake, and runs it.
 *
 * @param {import("../fixture.js").Visit} visit
 * @param {Cluster} home
 */
async function scheduleBackup(visit, home) {
  const { page } = visit;
  await cluster.run(["bucket", "create", "offsite"]);
  const key = JSON.parse(String(await cluster.run(["user", "add", "offsite", "--rights", "offsite=rw", "--json"])));
  await page.locator("#setup").getByRole("link", { name: "Schedule a backup" }).click();
  await page.getByLabel("Address of the store").fill(cluster.s3);
  await page.getByLabel("Access key").fill(key.access_key);
  await page.getByLabel("Bucket at the store").fill("offsite/home");
  await page.getByLabel("Secret key").fill(key.secret_key);
  await page.getByLabel("Last 8 characters of the recovery key").fill("AAAAAAAA");
  await page.getByRole("button", { name: "Save and back up now" }).click();
  await page.getByRole("alert").filter({ hasText: "recovery key" }).waitFor();
  await inspect(page, "backup-form-proof");

  const recoveryKey = await readFile(join(home.dir, "state", "recovery.key"), "utf8");
  await page.getByLabel("Last 8 characters of the recovery key").fill(recoveryKey.trim().slice(-8));
  await page.getByLabel("Secret key").fill("a-mistyped-secret");
  await page.getByRole("button", { name: "Save and back up now" }).click();
  await page
    .getByRole("alert")
    .filter({ hasText: /signature/i })
    .waitFor();
  visit.excuse(/Failed to load resource.*\/jobs\/backup/);
  assert.ok(!(await page.content()).includes("a-mistyped-secret"), "the page shows a secret");
  await inspect(page, "backup-form");

  await page.getByLabel("Secret key").fill(key.secret_key);
  await page.getByRole("button", { name: "Save and back up now" }).click();
  const card = page.getByRole("region", { name: "Job nightly" });
  await card.getByText(/^at 03:00/).waitFor();
  const runs = card.locator("div:has(> dt:text-is('Runs')) dd");
  await runs.getByText("1", { exact: true }).waitFor();
  await card.getByRole("button", { name: "Back up now" }).click();
  await runs.getByText("2", { exact: true }).waitFor();
  await home.run(["backups", "verify", "dest://nightly/offsite/home"]);
}

/**
 * Schedules a backup to a disk, after a mistake, and removes the schedule when the disk is gone.
 *
 * @param {Page} page
 * @param {(line: string) => Promise<unknown>} shell
 */
async function scheduleDiskBackup(page, shell) {
  await shell("mkdir /mnt/backup && mount -t tmpfs -o size=100m,mode=777 none /mnt/backup");
  await page.getByRole("link", { name: "Schedule a backup" }).click();
  await page.getByRole("link", { name: "back up to a disk" }).click();
  await page.getByLabel("Directory").fill("/mnt/disk1/backup");
  await page.getByRole("button", { name: "Save and back up now" }).click();
  await page.getByRole("alert").filter({ hasText: "same disk" }).waitFor();
  await inspect(page, "disk-backup-form");

  await page.getByLabel("Directory").fill("/mnt/backup/foci");
  await page.getByRole("button", { name: "Save and back up now" }).click();
  const card = page.getByRole("region", { name: "Job disk" });
  await card.locator("div:has(> dt:text-is('Runs')) dd").getByText("1", { exact: true }).waitFor();
  await badge(page, "warn", "1 problem").waitFor(); // The repository is in memory.

  // A failed run shows at once, in the card, the header and the first page.
  await shell("mount -o remount,ro /mnt/backup");
  await card.getByRole("button", { name: "Back up now" }).click();
  await card.locator(".notice.bad", { hasText: "read-only" }).waitFor();
  await badge(page, "warn", "2 problems").click();
  await page.locator("#problems [data-code=backup-failing]").waitFor();
  await page.locator("#problems [data-code=backup-unsafe]").waitFor();
  assert.equal(await page.locator("#verdict.ok, .all-clear").count(), 0);
  await inspect(page, "failed-backup");
  await page.goBack();

  await shell("umount /mnt/backup");
  await card.getByRole("button", { name: "Back up now" }).click();
  await card.getByRole("button", { name: "Forget /mnt/backup/foci" }).waitFor();
  await inspect(page, "vanished-repository");
  await card.getByRole("button", { name: "Remove disk" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
  await page.getByText("Removed disk.").waitFor();
}

/**
 * Adds an alert, removes it, adds it again, corrects its webhook, and tests it.
 *
 * @param {Page} page
 * @param {string} address
 * @param {string[]} received
 */
async function addAlert(page, address, received) {
  for (const isKept of [false, true]) {
    await page.getByRole("link", { name: "Add an alert" }).click();
    await page.getByLabel("Address of the webhook").fill(address);
    await page.getByRole("button", { name: "Add alert" }).click();
    await page.getByText("Added the alert.").waitFor();
    if (isKept) break;
    await page.waitForLoadState(); // The button opens a dialog only after the script of the page has run.
    await page.getByRole("button", { name: "Remove alerts-chat" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await page.getByText("Removed alerts-chat.").waitFor();
  }
  await page.getByRole("link", { name: "Destinations" }).click();
  await page.locator("#destinations tr", { hasText: "webhook" }).getByRole("link", { name: "Change" }).click();
  await page.getByLabel("New address of the webhook").fill(`${address}corrected`);
  await inspect(page, "webhook");
  await page.getByRole("button", { name: "Save destination" }).click();
  await page.getByText("Saved the destination").waitFor();
  await page.getByRole("link", { name: "Backups and jobs" }).click();
  await page.getByRole("button", { name: "Send a test message" }).click();
  await page.getByText("has accepted the test message").waitFor();
  assert.match(received.join(), /\/corrected .*"type":"test"/);
  await inspect(page, "jobs");
}

/**
 * Unplugs a disk, and follows the page's advice.
 *
 * @param {Page} page
 * @param {Cluster} home
 * @param {(line: string) => Promise<unknown>} shell
 */
async function failDisk(page, home, shell) {
  /** @param {number} n */
  const disk = (n) => page.locator("#disks li", { hasText: `/mnt/disk${n}` });
  await shell("umount --lazy /mnt/disk3");
  await disk(3).getByText("out of service").waitFor();
  await page.locator("#verdict", { hasText: "The next failure stops the server" }).waitFor();
  assert.doesNotMatch(await page.locator("#verdict").innerText(), /may fail/, "the count contradicts the sentence");
  await page.locator("[data-live=health-badge]", { hasText: "3 of 4 disks in service" }).waitFor();
  const commands = await page.locator(".remedy code").allInnerTexts();
  assert.match(commands.join("\n"), /^mount DEVICE \/mnt\/disk3\nchown \S+ \/mnt\/disk3$/);

  // Neither the end of healing's delay nor the full copies of new data are further problems.
  await home.run(["put", "photos/late"], randomBytes(2 << 20));
  await home.run(["healing", "set", "--disk-delay", "1s"]);
  await page.locator("#problems li", { hasText: "healing cannot rebuild" }).waitFor();
  assert.equal(await page.locator("#problems > li").count(), 1);
  await inspect(page, "dead");
  await page.getByRole("link", { name: "Manage the disks" }).click();
  await page.locator("[data-code=disk-out]").waitFor();
  await inspect(page, "node");
  await page.getByRole("link", { name: "Nodes and layout" }).click();
  await page.locator("#tiles", { hasText: "3 of 4" }).waitFor();
  assert.doesNotMatch(await page.locator("main").innerText(), /conver|backend|group|keeper|epoch/i);
  assert.equal(await page.locator("main progress").count(), 0, "the page shows work that nobody has started");
  await inspect(page, "nodes");
  await badge(page, "warn", "3 of 4 disks").click();

  await shell(commands.join(" && ").replace("DEVICE", "-t tmpfs -o size=500m none"));
  await page.locator("#verdict.ok", { hasText: "1 more disk may fail" }).waitFor();
}

/**
 * Fills the disks with old versions until writes fail. TestRemedies in package clustercmd follows the advice.
 *
 * @param {Page} page
 * @param {Cluster} home
 * @param {(line: string) => Promise<unknown>} shell
 */
async function fillDisks(page, home, shell) {
  await home.run(["bucket", "set", "photos", "--versioning", "enabled"]);
  await home.run(["rm", "photos/film"]);
  await page.locator("#old-versions", { hasText: "60 MiB" }).waitFor();
  // Each disk keeps half of its reserve of 64 MiB.
  await shell(
    "for d in /mnt/disk?; do mount -o remount,size=$(($(df --output=used -m $d | tail -n 1) + 32))m $d; done",
  );
  await page.locator("#disks li", { hasText: "/mnt/disk4" }).getByText("full", { exact: true }).waitFor();
  await assert.rejects(home.run(["put", "photos/large"], randomBytes(16 << 20)));
  await assert.rejects(home.run(["put", "photos/small"], randomBytes(100 << 10)), /of home: the disk is full/);
  await badge(page, "bad", "Requests fail").waitFor();
  const full = page.locator("#problems > li:is([data-code=disk-full], [data-code=disk-nearly-full])");
  assert.equal(await full.count(), 1, await page.locator("#problems").innerText());
  await full.locator(".remedy .badge", { hasText: "loses data" }).waitFor();
  const commands = await full.locator(".remedy code").allInnerTexts();
  const usage = await page.locator("#disks li .capacity").first().innerText();
  await inspect(page, "full");

  await page.getByRole("link", { name: "Manage the disks" }).click();
  await page.locator("#disks tr", { hasText: "/mnt/disk1" }).getByText(usage.trim()).waitFor();
  assert.deepEqual(commands, ["foci rm -r --old-versions photos/", "foci gc --wait"]);
}

/**
 * Starts a conversion that runs out of space, compares its card with foci status, and lets the conversion finish.
 *
 * @param {Page} page
 * @param {Cluster} home
 * @param {(line: string) => Promise<unknown>} shell
 */
async function pauseConversion(page, home, shell) {
  const grow = "for d in /mnt/disk?; do rm -rf $d/links && mount -o remount,size=500m $d; done";
  await shell(grow);
  await badge(page, "ok", "4 disks in service").waitFor();
  await home.run(["compact", "--wait"]);
  // Hard links keep the old shards on the disks. Beyond its reserve of 64 MiB and the clients' 32 MiB, each disk then has
  // room for at most half of its 20 MiB of new shards.
  await shell(`for d in /mnt/disk?; do
    mkdir $d/links && find $d -path $d/links -prune -o -type f -size +1M -exec ln --backup=numbered -t $d/links {} + &&
    mount -o remount,size=$(($(df --output=used -m $d | tail -n 1) + 106))m $d; done`);
  await home.run(["bucket", "set", "photos", "--erasure", "3+1", "--yes"]);

  await page.getByRole("link", { name: "Nodes and layout" }).click();
  const card = page.locator("#conversion");
  await card.getByText("Waiting", { exact: true }).waitFor();
  const agrees = async () => {
    const printed = await home.run(["status", "--json"]).catch((warning) => warning.stdout);
    const { fraction = 0 } = JSON.parse(String(printed)).repairs[0];
    assert.ok(fraction < 0.7, `the paused conversion is said to be ${fraction} done`);
    const bar = Number(await card.locator("progress").getAttribute("value"));
    const figure = fraction ? `, ${Math.floor(100 * fraction)}% done` : "";
    const text = `3+1${figure}, waiting for free space`;
    return Math.abs(bar - fraction) < 0.001 && (await card.innerText()).includes(text);
  };
  const deadline = Date.now() + 60_000; // The page polls, and the last records may still be on their way.
  while (!(await agrees())) assert.ok(Date.now() < deadline, `foci status disagrees with ${await card.innerText()}`);
  assert.equal(await page.locator("main progress").count(), 1);
  assert.equal(await page.locator("#node-list .disk").count(), 4);
  assert.doesNotMatch(await page.locator("main").innerText(), /backend|group|keeper|epoch/i);
  await inspect(page, "conversion");

  await shell(grow);
  await card.waitFor({ state: "detached" });
}

browserTest(
  "the owner of a server finishes its setup, and sees its disks fail",
  async (open) => {
    /** @type {string[]} */
    const received = [];
    const webhook = createServer(async (request, response) => {
      received.push(`${request.url} ${Buffer.concat(await request.toArray())}`);
      response.end();
    });
    await once(webhook.listen(0, "127.0.0.1").unref(), "listening");
    const { port } = /** @type {import("node:net").AddressInfo} */ (webhook.address());
    const home = new Cluster();
    try {
      const shell = await home.serve(cluster, [400, 400, 500, 500]);
      await home.run(["bucket", "create", "photos"]);
      const gateway = await open(home.s3);
      const origin = new URL(gateway.page.url()).origin;
      gateway.excuse(/request to another origin/);
      await gateway.page.close();

      const visit = await open(origin);
      const { page } = visit;
      const keys = (await readFile(join(home.dir, "state", "s3.keys"), "utf8")).split(/\s+/);
      await page.getByLabel("Access key").fill(String(keys[1]));
      await page.getByLabel("Secret key").fill(String(keys[3]));
      await page.getByRole("button", { name: "Log in" }).click();
      await page.locator("#last-backup", { hasText: "never" }).waitFor();
      const sections = page.getByRole("navigation", { name: "Sections" });
      assert.match(await sections.innerText(), /^Buckets.*Diagnostics\s+Mesh\s+Transactions$/is);

      await scheduleBackup(visit, home);
      await scheduleDiskBackup(page, shell);
      visit.excuse(/Failed to load resource.*\/jobs\/backup\/disk/);
      await addAlert(page, `http://127.0.0.1:${port}/`, received);
      await sections.getByRole("link", { name: "File systems" }).click();
      await page.getByRole("link", { name: "Create a file system" }).click();
      await page.getByLabel("Name").fill("documents");
      await page.getByRole("button", { name: "Create file system" }).click();
      await page.getByRole("region", { name: "File system documents" }).getByText("Ready").waitFor();
      await home.run(["fs", "check", "documents"]);
      await page.goto(`${origin}/nodes/change?op=add-node`);
      await page.locator("pre", { hasText: "foci invite" }).waitFor();

      await page.goto(origin);
      await home.run(["put", "photos/film"], randomBytes(60 << 20));
      const link = String(await home.run(["share", "photos/film"]));
      assert.equal((await (await fetch(link)).arrayBuffer()).byteLength, 60 << 20);
      await page.locator(".chart-legend div", { hasText: /Downloaded.*peak [\d.]+ MiB\/s/s }).waitFor();
      await page.locator("#verdict.ok", { hasText: "1 more disk may fail" }).waitFor();
      await page.locator("#last-backup", { hasText: "nightly: ok" }).waitFor();
      await page.locator("#totals", { hasText: "60 MiB" }).waitFor();
      await page.getByText("No problems found").waitFor();
      assert.doesNotMatch(await page.locator("main").innerText(), /node|backend|epoch|replica/i);
      await inspect(page, "healthy");
      await failDisk(page, home, shell);
      await fillDisks(page, home, shell);
      await pauseConversion(page, home, shell);
      await page.close();
    } finally {
      await home.stop();
      webhook.close();
    }
  },
  cannotMount,
);
