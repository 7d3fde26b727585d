// Runs a real cluster with "foci up", and other foci commands against that cluster.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** @typedef {import("node:child_process").ChildProcess} ChildProcess */
/** @typedef {{name: string, pid: number, dir: string, s3?: string}} Node */

const exec = promisify(execFile);

/**
 * The first port to try. The ports lie below the range of the Go tests (internal/testing/testports), which
 * could otherwise take the port of a killed node, and below the range from which the kernel assigns ports.
 */
const firstPort = 9700;

export class Cluster {
  /** The temporary directory for the binary, the nodes and the contexts. */
  dir = "";
  /** The link to the console that "foci up" started. */
  link = "";
  /** The address of the S3 gateway. */
  s3 = "";
  /** @type {Node[]} */
  nodes = [];
  #binary = "";
  /** @type {ChildProcess[]} */
  #children = [];
  /** @type {Promise<string> | undefined} */
  #portal;

  /**
   * Starts "foci serve" with the binary of another cluster. Its disks are /mnt/disk1 and so on, in a mount namespace of its
   * own, which needs root. The result runs a shell command in that namespace.
   *
   * @param {Cluster} other
   * @param {number[]} sizes The size of each disk in MiB.
   */
  async serve(other, sizes) {
    this.dir = await mkdtemp(join(tmpdir(), "foci-console-"));
    this.#binary = other.#binary;
    const port = await freePorts(3);
    const mounts = sizes.map((size, i) => `mkdir disk${i + 1} && mount -t tmpfs -o size=${size}m none disk${i + 1}`);
    const script = ["mount -t tmpfs none /mnt", "cd /mnt", ...mounts, 'exec "$@"'].join(" && ");
    const serve = ["serve", `/mnt/disk{1...${sizes.length}}`, "--name", "home", "--dir", join(this.dir, "state")];
    const ports = ["--addr", "--s3", "--console"].flatMap((flag, i) => [flag, `127.0.0.1:${port + i}`]);
    const command = [this.#binary, ...serve, ...ports, "--json", "--stop-at-eof"];
    const child = spawn("unshare", ["--mount", "sh", "-c", script, "sh", ...command], this.#options());
    this.#children.push(child);
    this.s3 = `http://${JSON.parse(await firstLine(child, /"event":"ready"/)).s3}`;
    /** @param {string} line */
    return (line) => exec("nsenter", ["--mount", "--target", `${child.pid}`, "sh", "-c", line]);
  }

  /** Builds foci, unless $FOCI_BINARY names a binary, and starts three nodes. */
  async start() {
    this.dir = await mkdtemp(join(tmpdir(), "foci-console-"));
    this.#binary = process.env.FOCI_BINARY || join(this.dir, "foci");
    if (!process.env.FOCI_BINARY) {
      const root = fileURLToPath(new URL("../..", import.meta.url));
      await exec("go", ["build", "-o", this.#binary, "./cmd/foci"], { cwd: root });
    }
    const port = await freePorts(4);
    const up = this.#spawn(
      ["up", "--json", "--dir", "data", "--port", `${port}`],
      ["--s3", `127.0.0.1:${port + 3}`, "--console", "127.0.0.1:0"],
    );
    const ready = JSON.parse(await firstLine(up, /"event":"ready"/));
    this.nodes = ready.nodes;
    this.link = ready.console;
    this.s3 = ready.s3.endpoint;
  }

  /** Stops all processes and removes the data. */
  async stop() {
    await Promise.all(this.#children.map((child) => end(child)));
    if (this.dir) await rm(this.dir, { recursive: true, force: true });
  }

  /**
   * Runs a foci command as the administrator, and returns its standard output.
   *
   * @param {string[]} args
   * @param {string | Buffer} [input]
   */
  async run(args, input) {
    const running = exec(this.#binary, args, { ...this.#options(), encoding: "buffer", maxBuffer: 1 << 28 });
    // A command that fails may exit before it has read its input. Its exit status reports that failure.
    running.child.stdin?.on("error", () => {}).end(input);
    return (await running).stdout;
  }

  /**
   * Runs a shell command in a mount namespace of its own, which needs root. The command foci is the administrator's.
   *
   * @param {string} line
   */
  shell(line) {
    return exec("unshare", ["--mount", "sh", "-c", `foci() { "$0" "$@"; }; ${line}`, this.#binary], this.#options());
  }

  /**
   * Starts "foci console" on a free port.
   *
   * @param {string[]} args Further flags.
   */
  async console(...args) {
    const child = this.#spawn(["console", "--json", "--listen", "127.0.0.1:0"], args);
    /** @type {string} */
    const link = JSON.parse(await firstLine(child, /"event":"ready"/)).url;
    return { link, child };
  }

  /** Returns the port of the console at which people log in. The first call starts a member that serves it. */
  serveConsole() {
    this.#portal ??= this.#startPortal();
    return this.#portal;
  }

  async #startPortal() {
    const layout = JSON.parse(await readFile(join(this.nodes[0]?.dir ?? "", "layout.json"), "utf8"));
    const seed = layout.nodes[0].addrs[0].replace(/:\d+-\d+$/, ""); // A seed has no route table.
    const child = this.#spawn(
      ["serve", "--json", "--role", "client", "--dir", "portal", "--key", "data/cluster.key"],
      ["--cluster", layout.cluster, "--addr", `127.0.0.1:${await freePorts(1)}`, "--seed", seed],
      ["--console", "127.0.0.1:0", "--stop-at-eof"],
    );
    return new URL(`http://${JSON.parse(await firstLine(child, /"event":"ready"/)).console}`).port;
  }

  /**
   * Starts a node that was killed, with its S3 gateway if it had one.
   *
   * @param {Node} node
   */
  restart(node) {
    const gateway = node.s3 ? ["--s3", node.s3] : [];
    const child = this.#spawn(["serve", "--stop-at-eof", "--config", join(node.dir, "foci.toml")], gateway);
    child.stdout.resume();
    child.stderr.resume();
    node.pid = Number(child.pid);
  }

  /** @param {string[][]} args */
  #spawn(...args) {
    const child = spawn(this.#binary, args.flat(), this.#options());
    this.#children.push(child);
    process.once("exit", () => child.kill());
    return child;
  }

  /** Returns process options that hide the user's own contexts and FOCI_ variables. */
  #options() {
    return { cwd: this.dir, env: { PATH: process.env.PATH, HOME: this.dir } };
  }
}

/**
 * Returns the first line of a process's standard output that matches a pattern.
 *
 * @param {import("node:child_process").ChildProcessWithoutNullStreams} child
 * @param {RegExp} pattern
 * @returns {Promise<string>}
 */
function firstLine(child, pattern) {
  return new Promise((resolve, reject) => {
    let stderr = "";
    child.stderr.on("data", (data) => {
      stderr += data;
    });
    createInterface(child.stdout).on("line", (line) => pattern.test(line) && resolve(line));
    child.on("error", reject);
    child.on("close", (status) => reject(new Error(`${child.spawnargs.join(" ")}: status ${status}\n${stderr}`)));
  });
}

/**
 * Stops a process, and waits until the process has exited.
 *
 * @param {ChildProcess} child
 */
export async function end(child) {
  child.kill("SIGCONT"); // A test may have suspended the process.
  if (child.kill()) await once(child, "exit");
}

/**
 * Returns the first of n consecutive free ports.
 *
 * @param {number} n
 */
export async function freePorts(n) {
  let free = 0;
  for (let port = firstPort; port < firstPort + 100; port++) {
    free = (await isFree(port)) ? free + 1 : 0;
    if (free === n) return port - n + 1;
  }
  throw new Error(`no ${n} consecutive ports are free from ${firstPort} to ${firstPort + 99}`);
}

/**
 * @param {number} port
 * @returns {Promise<boolean>}
 */
function isFree(port) {
  return new Promise((resolve) => {
    const server = createServer().on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}
