// Exercises the S3 endpoint in argv[2] with the AWS SDK for JavaScript. TestJavaScriptSDK runs this script.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { GetObjectCommand, PutObjectCommand, S3, UploadPartCommand } from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";

const s3 = new S3({ endpoint: process.argv[2], region: "us-east-1" });
const Bucket = "javascript-sdk";
const object = { Bucket, Key: "dir/ä +%&~(1).txt" };

async function read() {
  return Buffer.from(await (await s3.getObject(object)).Body.transformToByteArray());
}

async function send(status, url, options) {
  const response = await fetch(url, options);
  const text = await response.text();
  assert.equal(response.status, status, text);
  return { text, headers: response.headers };
}

await s3.createBucket({ Bucket });

// The SDK sends a stream in chunks, with the checksum in a trailer.
const content = randomBytes(1 << 20);
await s3.putObject({ ...object, Body: Readable.from([content]), ContentLength: content.length });
assert.ok(content.equals(await read()));
assert.deepEqual((await s3.listObjectsV2({ Bucket })).Contents.map((o) => o.Key), [object.Key]);

const put = await getSignedUrl(s3, new PutObjectCommand({ ...object, Metadata: { owner: "u 42" } }));
await send(200, put, { method: "PUT", body: "hello" });
await send(403, put + "&x-amz-meta-other=1", { method: "PUT", body: "hello" });
await send(400, put + "&tagging", { method: "PUT", body: "hello" }); // The URL names PutObject in x-id.
const got = await send(200, await getSignedUrl(s3, new GetObjectCommand(object)));
assert.deepEqual([got.text, got.headers.get("x-amz-meta-owner")], ["hello", "u 42"]);

const { UploadId } = await s3.createMultipartUpload(object);
const partURL = await getSignedUrl(s3, new UploadPartCommand({ ...object, UploadId, PartNumber: 1 }));
const ETag = (await send(200, partURL, { method: "PUT", body: "part" })).headers.get("etag");
await s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } });
assert.equal(String(await read()), "part");

const post = await createPresignedPost(s3, object);
const form = new FormData();
for (const [name, value] of Object.entries(post.fields)) form.append(name, value);
form.append("file", new Blob(["posted"]));
await send(204, post.url, { method: "POST", body: form });
assert.equal(String(await read()), "posted");

await s3.deleteObjects({ Bucket, Delete: { Objects: [{ Key: object.Key }] } });
await assert.rejects(s3.getObject(object), { name: "NoSuchKey" });
await s3.deleteBucket({ Bucket });
