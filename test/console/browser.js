// Starts headless Chromium and records the errors of its pages.

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";

/**
 * The path of Chromium: $CHROMIUM, or the first match in PATH. It is undefined if there is none. The
 * headless shell comes first because it opens pages faster than the full browser.
 */
export const chromiumPath =
  process.env.CHROMIUM ||
  ["chromium-headless-shell", "chromium", "google-chrome", "chromium-browser"]
    .flatMap((name) => (process.env.PATH ?? "").split(delimiter).map((dir) => join(dir, name)))
    .find(existsSync);

/** The reason to report if chromiumPath is undefined. */
export const chromiumMissing = "Chromium is not in PATH; install it, or set CHROMIUM to its path";

/** Starts Chromium with an empty profile and without its background network traffic. */
export function launch() {
  if (!chromiumPath) throw new Error(chromiumMissing);
  return chromium.launch({
    executablePath: chromiumPath,
    chromiumSandbox: process.getuid?.() !== 0, // The sandbox refuses to start as root.
    args: [
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-sync",
      "--no-first-run",
      "--disable-quic",
      "--disable-gpu",
    ],
  });
}

/**
 * Records what goes wrong in the pages of a browser context: console errors and warnings (which
 * include violations of the content security policy), exceptions, failed requests, requests to
 * other origins, and JavaScript dialogs.
 *
 * @param {import("playwright-core").BrowserContext} context
 * @param {string} origin The only origin that pages may contact.
 * @returns {string[]} A list that grows while the context is open.
 */
export function recordErrors(context, origin) {
  /** @type {string[]} */
  const errors = [];
  context.on("console", (message) => {
    if (message.type() === "error" || message.type() === "warning") {
      errors.push(`console ${message.type()}: ${message.text()} (${message.location().url})`);
    }
  });
  context.on("weberror", (error) => errors.push(`exception: ${error.error().stack}`));
  context.on("request", (request) => {
    const url = new URL(request.url());
    if (url.protocol !== "data:" && url.origin !== origin) errors.push(`request to another origin: ${url}`);
  });
  context.on("requestfailed", (request) => {
    // Leaving a page aborts its event stream, and a download aborts the navigation that started it.
    const reason = request.failure()?.errorText;
    if (reason !== "net::ERR_ABORTED") errors.push(`request failed: ${reason} (${request.url()})`);
  });
  context.on("dialog", (dialog) => {
    errors.push(`${dialog.type()} dialog: ${dialog.message()}`);
    dialog.dismiss().catch(() => {}); // The page may have closed already.
  });
  return errors;
}

/**
 * Returns the number of pixels by which a page is wider than its window.
 *
 * @param {import("playwright-core").Page} page
 */
export function overflow(page) {
  return page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
}
