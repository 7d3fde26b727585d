// Gets and refreshes credentials with the web identity settings of the AWS SDK for JavaScript. The bucket is in
// argv[2]. TestJavaScriptSDK runs this script.
import assert from "node:assert/strict";
import dns from "node:dns";
import { renameSync } from "node:fs";
import { GetObjectCommand, S3 } from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";

// The gateway has an IP address, so only a request for another host needs a lookup.
dns.lookup = (/** @type {string} */ host) => assert.fail(`the SDK tried to connect to ${host}`);

const s3 = new S3();
const object = { Bucket: process.argv[2], Key: "a" };
await s3.putObject({ ...object, Body: "first" });
const first = await s3.config.credentials();

// The SDK refreshes credentials in the background when they expire within 5 minutes. They last 15 minutes.
renameSync("next-token", process.env.AWS_WEB_IDENTITY_TOKEN_FILE);
const now = Date.now;
Date.now = () => now() + 11 * 60_000;
const deadline = now() + 120_000;
while ((await s3.config.credentials()).accessKeyId === first.accessKeyId) {
  assert.ok(now() < deadline, "the SDK did not refresh its credentials");
  await s3.headObject(object);
}
Date.now = now;
assert.equal(await (await s3.getObject(object)).Body.transformToString(), "first");

const post = await createPresignedPost(s3, object);
const form = new FormData();
for (const [name, value] of Object.entries(post.fields)) form.append(name, value);
form.append("file", new Blob(["posted"]));
const posted = await fetch(post.url, { method: "POST", body: form });
assert.equal(posted.status, 204, await posted.text());
assert.equal(await (await fetch(await getSignedUrl(s3, new GetObjectCommand(object)))).text(), "posted");
