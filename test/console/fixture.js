// The cluster and the browser that all tests share. Tests run one after another.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { chromiumMissing, chromiumPath, launch, recordErrors } from "./browser.js";
import { Cluster } from "./cluster.js";

/** @typedef {import("playwright-core").Page} Page */

export const cluster = new Cluster();

/** @type {Promise<import("playwright-core").Browser> | undefined} */
let started;

after(async () => {
  await started?.then((browser) => browser.close()).catch(() => {}); // The tests have reported a failed start.
  await cluster.stop();
});

/** A browser profile that has opened the link of a console. */
export class Visit {
  /**
   * @param {Page} page
   * @param {string[]} errors
   */
  constructor(page, errors) {
    this.page = page;
    this.errors = errors;
    /** The address of the console, including its random path, without the final slash. */
    this.base = page.url().replace(/\/$/, "");
  }

  /**
   * Returns the address of a page.
   *
   * @param {string} path
   * @param {Record<string, string>} [query]
   */
  url(path, query) {
    return this.base + path + (query ? `?${new URLSearchParams(query)}` : "");
  }

  /**
   * Opens a page.
   *
   * @param {string} path
   * @param {Record<string, string>} [query]
   */
  goto(path, query) {
    return this.page.goto(this.url(path, query));
  }

  /**
   * Forgets the errors so far that the test has caused on purpose.
   *
   * @param {RegExp} pattern
   */
  excuse(pattern) {
    this.errors.splice(0, this.errors.length, ...this.errors.filter((error) => !pattern.test(error)));
  }
}

/**
 * Defines a test. The test fails if one of its pages logs an error.
 *
 * @param {string} name
 * @param {(open: (link?: string) => Promise<Visit>) => Promise<void>} body Its argument opens a
 *   console in a new browser profile. The default link is the link that "foci up" printed.
 * @param {string | false} [skip] The reason to skip the test.
 */
export function browserTest(name, body, skip = false) {
  test(name, { skip: chromiumPath ? skip : chromiumMissing }, async (t) => {
    started ??= cluster.start().then(launch);
    const browser = await started;
    /** @type {string[][]} */
    const errors = [];
    t.after(() => Promise.all(browser.contexts().map((context) => context.close())));
    try {
      await body(async (link = cluster.link) => {
        const context = await browser.newContext({ reducedMotion: "reduce" });
        context.setDefaultTimeout(120_000); // Only a hang can reach this limit.
        const recorded = recordErrors(context, new URL(link).origin);
        errors.push(recorded);
        const page = await context.newPage();
        await page.goto(link);
        return new Visit(page, recorded);
      });
    } catch (failure) {
      for (const page of browser.contexts().flatMap((context) => context.pages().slice(0, 1))) {
        t.diagnostic(`${page.url()} shows:\n${await page.locator("body").innerText({ timeout: 5000 }).catch(String)}`);
      }
      for (const error of errors.flat()) t.diagnostic(error);
      throw failure;
    }
    assert.deepEqual(errors.flat(), [], "the browser logged errors");
  });
}

/**
 * Clicks a link, and returns the name and the content of the file that the browser downloads.
 *
 * @param {import("playwright-core").Locator} link
 */
export async function download(link) {
  const [file] = await Promise.all([link.page().waitForEvent("download"), link.click()]);
  return { name: file.suggestedFilename(), content: Buffer.concat(await (await file.createReadStream()).toArray()) };
}

/**
 * Returns the text of an object, as the command line reads it.
 *
 * @param {string} name
 */
export async function stored(name) {
  return String(await cluster.run(["get", name]));
}
