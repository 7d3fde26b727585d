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

browserTest("a policy can be corrected, attached and explained", async (open) => {
  const statement = { Effect: "Allow", Action: "s3:GetObject", Resource: "arn:aws:s3:::photos/*" };
  const text = JSON.stringify({ Version: "2012-10-17", Statement: [statement] }, null, 2);
  const misspelled = text.replace("Action", "Actoin");
  const visit = await open();
  const { page } = visit;
  const editor = page.getByLabel("Policy in JSON");
  await visit.goto("/users/policies/new");
  await page.getByLabel("Name", { exact: true }).fill("viewers");
  await editor.fill(misspelled);
  await page.getByRole("button", { name: "Add policy" }).click();
  await page.getByText("line 6, column 7").waitFor();
  assert.equal(await editor.inputValue(), misspelled);
  visit.excuse(/status of 400/);
  await editor.fill(text);
  await page.getByRole("button", { name: "Add policy" }).click();
  await page.getByText("Added the policy viewers.").waitFor();

  await visit.goto("/users/new");
  await page.getByLabel("Name", { exact: true }).fill("hedy");
  await page.getByLabel("viewers").check();
  await page.getByRole("button", { name: "Add user" }).click();
  assert.match(await page.locator("#s3-endpoint").innerText(), /^http:\/\/127\.0\.0\.1:\d+$/);

  await visit.goto("/users/explain", { user: "hedy" });
  await page.getByLabel("Action", { exact: true }).fill("s3:GetObject");
  await page.getByLabel("Bucket and key").fill("photos/a.jpg");
  await page.getByRole("button", { name: "Explain" }).click();
  // The browser shows the section before it has parsed all of the section's content.
  await page.locator("#decision", { hasText: /Allowed.*policy viewers of user hedy/s }).waitFor();
});
