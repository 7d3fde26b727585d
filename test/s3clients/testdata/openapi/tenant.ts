// Runs the step in argv[3] against the API at argv[2]. TestGeneratedAdminClient generates foci.ts, and runs this script.
import createClient from "openapi-fetch";
import type { components, paths } from "./foci.js";

declare const process: { argv: string[]; env: Record<string, string | undefined> };

const [origin, step] = process.argv.slice(2);
const foci = createClient<paths>({ baseUrl: origin, headers: { Authorization: `Bearer ${process.env.FOCI_TOKEN}` } });
const path = { name: "acme" };

function want(ok: boolean, what: string, got: unknown): void {
  if (!ok) throw new Error(`want ${what}, got ${JSON.stringify(got)}`);
}

// ok returns the body of a successful response.
function ok<T>({ data, error }: { data?: T; error?: components["schemas"]["Error"] }): T {
  if (data === undefined) throw new Error(JSON.stringify(error));
  return data;
}

async function create(): Promise<void> {
  // Without s3:DeleteBucket, the tenant cannot replace the bucket with one that has no quota.
  const actions = [
    "s3:ListBucket", "s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:GetObject", "s3:PutObject", "s3:DeleteObject",
    "s3:CreateBucket", "s3:GetObjectTagging", "s3:PutObjectTagging", "s3:DeleteObjectTagging",
    "s3:ListBucketMultipartUploads", "s3:ListMultipartUploadParts", "s3:AbortMultipartUpload",
  ];
  const allow = { Effect: "Allow", Action: actions, Resource: ["arn:aws:s3:::acme", "arn:aws:s3:::acme/*"] };
  const bucket = { name: "acme", quota: { bytes: "5GiB" } };
  const preview = ok(await foci.POST("/api/v1/preview/buckets", { body: bucket }));
  const action: "create" | "change" | "remove" | "none" = preview.action;
  want(action === "create" && preview.risks.length === 0, "a creation without risks", preview);

  const created = await foci.POST("/api/v1/buckets", { body: bucket });
  const etag = created.response.headers.get("ETag") ?? "";
  want(etag === `"${ok(created).version}"`, "the version as the ETag", etag);
  want(created.response.headers.get("Location") === "/api/v1/buckets/acme", "the bucket's path", created.response.headers.get("Location"));

  const change = { params: { path, header: { "If-Match": etag } }, body: { quota: { bytes: "10GiB" } } };
  const changed = ok(await foci.PATCH("/api/v1/buckets/{name}", change));
  const versioning: "off" | "enabled" | "suspended" | undefined = changed.versioning;
  want(versioning === "off" && /^10 ?GiB$/.test(changed.quota?.bytes ?? ""), "a quota of 10GiB without versioning", changed);
  const { error } = await foci.PATCH("/api/v1/buckets/{name}", change);
  want(error?.error.code === "version_mismatch", "the refusal of an old ETag", error);
  // @ts-expect-error: The enum has no such code.
  want(error?.error.code !== "no_such_code", "a known code", error);

  const document = JSON.stringify({ Version: "2012-10-17", Statement: [allow] });
  ok(await foci.POST("/api/v1/policies", { body: { name: "acme", document } }));
  ok(await foci.POST("/api/v1/users", { body: { name: "acme", policies: ["acme"] } }));
  const key = ok(await foci.POST("/api/v1/users/{name}/keys", { params: { path }, body: { name: "app" } }));
  console.log(JSON.stringify({ access_key: key.access_key, secret_key: key.secret }));
}

async function usage(): Promise<void> {
  const used = ok(await foci.GET("/api/v1/buckets/{name}/usage", { params: { path } }));
  want(used.objects === 1 && used.bytes === 1000, "one object of 1000 bytes", used);
}

async function remove(): Promise<void> {
  for (const { response, error } of [
    await foci.DELETE("/api/v1/users/{name}/keys/{key}", { params: { path: { ...path, key: "app" } } }),
    await foci.DELETE("/api/v1/users/{name}", { params: { path } }),
    await foci.DELETE("/api/v1/policies/{name}", { params: { path } }),
    await foci.DELETE("/api/v1/buckets/{name}", { params: { path } }),
  ]) {
    want(response.status === 204, "a removal", error);
  }
  for (const page of [ok(await foci.GET("/api/v1/users")), ok(await foci.GET("/api/v1/policies")), ok(await foci.GET("/api/v1/buckets"))]) {
    want(!page.items.some((item) => item.name === "acme"), "a list without acme", page);
  }
}

const steps: Record<string, () => Promise<void>> = { create, usage, remove };
await steps[step]();
