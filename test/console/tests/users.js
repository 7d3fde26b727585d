// Managing S3 users.

import assert from "node:assert/strict";
import { browserTest, cluster } from "../fixture.js";

browserTest("a user can be added, given a new key and removed", async (open) => {
  const listed = async () => String(await cluster.run(["user", "ls"]));
  const visit = await open();
  const { page } = visit;
  await visit.goto("/users");
  await page.getByRole("link", { name: "Add user" }).click();
  await page.waitForURL(/\/users\/new$/);
  await page.getByLabel("Name", { exact: true }).fill("grace");
  await page.getByLabel("Bucket", { exact: true }).first().fill("photos");
  await page.getByRole("button", { name: "Add user" }).click();
  const secret = await page.locator("#secret-key").innerText();
  assert.match(await listed(), /grace.*photos=r/);
  await page.reload();
  assert.ok(!(await page.content()).includes(secret), "a reload shows the secret key again");

  await page.getByRole("link", { name: "Manage the user" }).click();
  await page.waitForURL(/\/users\/user\?/);
  await page.getByRole("button", { name: "Rotate key" }).click();
  await page.getByRole("dialog").getByRole("button").click();
  assert.notEqual(await page.locator("#secret-key").innerText(), secret);

  await visit.goto("/users/user", { name: "grace" });
  await page.getByRole("button", { name: "Remove user" }).click();
  await page.getByRole("dialog").waitFor();
  assert.match(await listed(), /grace/);
  await page.getByRole("dialog").getByRole("button").click();
  await page.waitForURL(/\/users$/);
  assert.doesNotMatch(await listed(), /grace/);
});
