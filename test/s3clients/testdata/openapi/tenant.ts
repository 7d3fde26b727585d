// Runs the step in argv[3] against the API at argv[2]. TestGeneratedAdminClient generates foci.ts, and runs this script.
import * as foci from "./foci.js";

declare const process: { argv: string[]; env: Record<string, string | undefined> };

const [origin, step] = process.argv.slice(2);
foci.defaults.baseUrl = origin;
foci.defaults.headers = { Authorization: `Bearer ${process.env.FOCI_TOKEN}` };

function want(ok: boolean, what: string, got: unknown): void {
  if (!ok) throw new Error(`want ${what}, got ${JSON.stringify(got)}`);
}

async function create(): Promise<void> {
  // Without s3:DeleteBucket, the tenant cannot replace the bucket with one that has no quota.
  const actions = [
    "s3:ListBucket", "s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:GetObject", "s3:PutObject", "s3:DeleteObject",
    "s3:CreateBucket", "s3:GetObjectTagging", "s3:PutObjectTagging", "s3:DeleteObjectTagging",
    "s3:ListBucketMultipartUploads", "s3:ListMultipartUploadParts", "s3:AbortMultipartUpload",
  ];
  const allow = { Effect: "Allow", Action: actions, Resource: ["arn:aws:s3:::acme", "arn:aws:s3:::acme/*"] };
  await foci.createBucket({ name: "acme", quota: { bytes: "10GiB" } });
  await foci.createPolicy({ name: "acme", document: JSON.stringify({ Version: "2012-10-17", Statement: [allow] }) });
  await foci.createUser({ name: "acme", policies: ["acme"] });
  const { quota } = await foci.getBucket("acme");
  want(typeof quota === "object" && /^10 ?GiB$/.test(quota.bytes ?? ""), "a quota of 10GiB", quota);
  const key = await foci.createKey("acme", { name: "app" });
  if (!("access_key" in key)) throw new Error(`want a key, got ${JSON.stringify(key)}`);
  console.log(JSON.stringify({ access_key: key.access_key, secret_key: key.secret }));
}

async function usage(): Promise<void> {
  const used = await foci.getUsage("acme");
  want(used.objects === 1 && used.bytes === 1000, "one object of 1000 bytes", used);
}

async function remove(): Promise<void> {
  await foci.deleteKey("acme", "app");
  await foci.deleteUser("acme");
  await foci.deletePolicy("acme");
  await foci.deleteBucket("acme");
  for (const page of [await foci.listUsers(), await foci.listPolicies(), await foci.listBuckets()]) {
    want(!page.items.some((item) => item.name === "acme"), "a list without acme", page);
  }
}

const steps: Record<string, () => Promise<void>> = { create, usage, remove };
await steps[step]();
