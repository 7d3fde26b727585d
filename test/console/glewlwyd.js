// Runs glewlwyd, a real OpenID provider, on loopback with an SQLite database of its own.

import { execFile, spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { cp, mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { end, freePorts } from "./cluster.js";

/** The folder into which fetch-glewlwyd.sh has unpacked the provider, or the root if the provider is installed. */
const root = process.env.GLEWLWYD_ROOT || "/";

/** The reason to skip a test that needs the provider, or false. */
export const glewlwydMissing =
  !existsSync(join(root, "usr/bin/glewlwyd")) &&
  "glewlwyd is missing; run ./fetch-glewlwyd.sh DIR, and set GLEWLWYD_ROOT=DIR";

export class Glewlwyd {
  origin = "";
  issuer = "";
  clientID = "foci";
  clientSecret = randomUUID();
  #cookie = "";
  /** @type {import("node:child_process").ChildProcess | undefined} */
  #child;

  /**
   * Starts the provider, and registers the console as its client.
   *
   * @param {string} dir A folder that does not exist yet.
   * @param {string} redirectURI
   */
  async start(dir, redirectURI) {
    this.origin = `http://127.0.0.1:${await freePorts(1)}`;
    this.issuer = `${this.origin}/api/oidc`;
    await this.#prepare(dir);
    await this.#launch(dir);
    // The package's database starts with this administrator.
    const session = await this.#api("POST", "auth", { username: "admin", password: "password" });
    this.#cookie = session.headers.get("set-cookie")?.split(";")[0] ?? "";
    await this.#api("PUT", "scope/openid", { display_name: "OpenID", password_required: true, scheme: {} });
    await this.#api("POST", "mod/plugin", { module: "oidc", name: "oidc", parameters: this.#parameters() });
    await this.#api("POST", "client", {
      client_id: this.clientID,
      name: "Foci",
      confidential: true,
      client_secret: this.clientSecret,
      token_endpoint_auth_method: ["client_secret_basic"],
      authorization_type: ["code"],
      redirect_uri: [redirectURI],
      scope: [],
      enabled: true,
    });
  }

  async stop() {
    if (this.#child) await end(this.#child);
  }

  /**
   * Adds a person, whose password is "password-of-NAME".
   *
   * @param {string} name
   * @param {string[]} groups
   */
  async addPerson(name, groups) {
    const person = { username: name, name, email: `${name}@example.org`, password: `password-of-${name}`, groups };
    await this.#api("POST", "user", { ...person, scope: ["openid", "g_profile"], enabled: true });
  }

  /**
   * Logs a person in on the provider's own pages, and returns to the client.
   *
   * @param {import("playwright-core").Page} page
   * @param {string} name
   */
  async logIn(page, name) {
    await page.locator("#username").fill(name);
    await page.locator("#password").fill(`password-of-${name}`);
    await page.locator("#loginbut").click();
    await page.getByRole("button", { name: "Continue" }).click();
  }

  /** Returns the settings of the OpenID Connect plugin. It requires PKCE, and puts the groups into the ID token. */
  #parameters() {
    const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    return {
      iss: this.issuer,
      "jwt-type": "rsa",
      "jwt-key-size": "256",
      key: privateKey.export({ type: "pkcs1", format: "pem" }),
      cert: publicKey.export({ type: "spki", format: "pem" }),
      "jwks-show": true,
      "access-token-duration": 3600,
      "refresh-token-duration": 3600,
      "code-duration": 600,
      "auth-type-code-enabled": true,
      "subject-type": "public",
      "allowed-scope": ["openid"],
      "pkce-allowed": true,
      "pkce-required": true,
      "email-claim": "mandatory",
      claims: [{ name: "groups", "user-property": "groups", type: "string", mandatory: true }],
    };
  }

  /** @param {string} dir */
  async #prepare(dir) {
    await mkdir(dir);
    const share = join(root, "usr/share");
    // The server does not follow links out of its folder. The link config.json points into /etc.
    const filter = (/** @type {string} */ path) => existsSync(path) && !path.endsWith("config.json");
    await cp(join(share, "glewlwyd/webapp"), join(dir, "webapp"), { recursive: true, dereference: true, filter });
    await cp(join(share, "glewlwyd/templates/config.json"), join(dir, "webapp/config.json"));

    const schema = await readFile(join(share, "dbconfig-common/data/glewlwyd/install/sqlite3"), "utf8");
    const groups = `UPDATE g_user_module_instance SET gumi_parameters =
      json_set(gumi_parameters, '$.data-format.groups', json('{"multiple":true,"read":true,"write":true}'));`;
    const sqlite = promisify(execFile)("sqlite3", ["-bail", join(dir, "db")]);
    sqlite.child.stdin?.end(`PRAGMA synchronous = OFF;\n${schema}\n${groups}`);
    await sqlite;

    const modules = join(root, "usr/lib/glewlwyd");
    const settings = {
      port: Number(new URL(this.origin).port),
      bind_address: "127.0.0.1",
      external_url: this.origin,
      login_url: "login.html",
      api_prefix: "api",
      static_files_path: `${dir}/webapp/`,
      log_mode: "console",
      log_level: "ERROR",
      cookie_secure: 0,
      user_module_path: `${modules}/user`,
      client_module_path: `${modules}/client`,
      user_auth_scheme_module_path: `${modules}/scheme`,
      plugin_module_path: `${modules}/plugin`,
      hash_algorithm: "SHA512",
    };
    const types = { html: "text/html", css: "text/css", js: "text/javascript", json: "application/json" };
    const typeList = Object.entries(types).map(
      ([suffix, type]) => `{ extension = ".${suffix}"; mime_type = "${type}" }`,
    );
    const lines = [
      ...Object.entries(settings).map(([name, value]) => `${name} = ${JSON.stringify(value)}`),
      `database = { type = "sqlite3"; path = ${JSON.stringify(join(dir, "db"))} }`,
      `static_files_mime_types = (${typeList.join(", ")})`,
    ];
    await writeFile(join(dir, "glewlwyd.conf"), `${lines.join("\n")}\n`);
  }

  /** @param {string} dir */
  async #launch(dir) {
    const libraries = (await readdir(join(root, "usr/lib"))).filter((name) => name.includes("-linux-"));
    const child = spawn(join(root, "usr/bin/glewlwyd"), [`--config-file=${join(dir, "glewlwyd.conf")}`], {
      env: { LD_LIBRARY_PATH: libraries.map((name) => join(root, "usr/lib", name)).join(":") },
      stdio: ["ignore", "inherit", "inherit"],
    });
    this.#child = child;
    process.once("exit", () => child.kill());
    while (!(await fetch(`${this.origin}/config`).catch(() => undefined))) {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error("glewlwyd has exited");
      await setTimeout(50);
    }
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object} body
   */
  async #api(method, path, body) {
    const headers = { "Content-Type": "application/json", Cookie: this.#cookie };
    const response = await fetch(`${this.origin}/api/${path}`, { method, headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: status ${response.status}: ${await response.text()}`);
    return response;
  }
}
