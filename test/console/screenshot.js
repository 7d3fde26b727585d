#!/usr/bin/env node
// Takes screenshots of a running console, and prints the browser's errors.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { launch, overflow, recordErrors } from "./browser.js";

const usage = `Usage: node screenshot.js [flags] LINK [PATH...]

LINK is the link that "foci console" or "foci up" prints. PATH is a page, such as /mesh (default /).
The exit status is 1 if a page logs an error or is wider than its window.

  --out DIR|FILE.png   folder for PAGE-THEME-WIDTH.png, or the name of a single image (default .)
  --theme LIST         light, dark or light,dark (default light)
  --width LIST         window widths in pixels, such as 1280,390 (default 1280)
  --height N           window height in pixels (default 800)
  --scale N            device pixels per CSS pixel (default 1)
  --window             capture only the window instead of the full page
  --wait SELECTOR      wait until a matching element is visible
  --click SELECTOR     then click the first matching element; may be repeated
  --delay MS           then wait this long for live updates (default 300)`;

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    out: { type: "string", default: "." },
    theme: { type: "string", default: "light" },
    width: { type: "string", default: "1280" },
    height: { type: "string", default: "800" },
    scale: { type: "string", default: "1" },
    window: { type: "boolean", default: false },
    wait: { type: "string" },
    click: { type: "string", multiple: true, default: [] },
    delay: { type: "string", default: "300" },
    help: { type: "boolean", short: "h" },
  },
});
const [link, ...paths] = positionals;
if (paths.length === 0) paths.push("/");
const themes = flags.theme.split(",");
const widths = flags.width.split(",").map(Number);
const oneFile = flags.out.endsWith(".png");
if (flags.help || !link || (oneFile && paths.length * themes.length * widths.length > 1)) {
  console.error(usage);
  process.exit(2);
}
if (!oneFile) mkdirSync(flags.out, { recursive: true });

const { origin } = new URL(link);
const browser = await launch();
try {
  const context = await browser.newContext({ deviceScaleFactor: Number(flags.scale), reducedMotion: "reduce" });
  const errors = recordErrors(context, origin);
  const page = await context.newPage();
  await page.goto(link);
  const base = page.url().replace(/\/$/, ""); // The link redirects to the console's random path.
  for (const path of paths) {
    await page.goto(base + path);
    if (flags.wait) await page.locator(flags.wait).first().waitFor();
    for (const selector of flags.click) await page.locator(selector).first().click();
    await page.waitForTimeout(Number(flags.delay));
    errors.push(...(await capture(page, path)));
  }
  for (const error of errors) console.error(`error: ${error}`);
  process.exitCode = errors.length > 0 ? 1 : 0;
} finally {
  await browser.close();
}

/**
 * Saves the open page in each theme and width, and returns a message for each width that overflows.
 *
 * @param {import("playwright-core").Page} page
 * @param {string} path
 */
async function capture(page, path) {
  const name = path.replace(/\W+/g, "-").replace(/^-|-$/g, "").slice(0, 80) || "overview";
  const errors = [];
  for (const width of widths) {
    await page.setViewportSize({ width, height: Number(flags.height) });
    for (const theme of themes) {
      await page.emulateMedia({ colorScheme: /** @type {"light" | "dark"} */ (theme) });
      const file = oneFile ? flags.out : join(flags.out, `${name}-${theme}-${width}.png`);
      // Playwright hides the caret with inline styles, which the content security policy forbids.
      await page.screenshot({ path: file, fullPage: !flags.window, caret: "initial" });
      console.log(file);
    }
    const extra = await overflow(page);
    if (extra > 0) errors.push(`${path} is ${extra} px wider than a window of ${width} px`);
  }
  return errors;
}
