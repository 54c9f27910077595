import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import axe from 'axe-core';
import { type Browser, chromium, type Page } from 'playwright-core';

/**
 * The browser on the PATH, or the one that CHROMIUM names. The headless shell has the same engine
 * as the whole browser, but starts no processes for tabs and toolbars.
 */
export const launched = (): Promise<Browser> => {
  const search = 'command -v chromium-headless-shell || command -v chromium';
  const found = spawnSync('sh', ['-c', search], { encoding: 'utf8' }).stdout.trim();
  return chromium.launch({ executablePath: process.env['CHROMIUM'] ?? found });
};

/** Saves a picture of the page if RINGFS_TEST_SHOTS names a folder. */
export async function photograph(page: Page, name: string): Promise<void> {
  const folder = process.env['RINGFS_TEST_SHOTS'];
  if (folder !== undefined) {
    await page.screenshot({ path: `${folder}/${name}-${page.viewportSize()?.width}.png` });
  }
}

/** Asserts that axe finds no fault in what the page shows, and that nothing is too wide. */
export async function assertAccessible(page: Page, what: string): Promise<void> {
  // The policy of the page does not apply to the debugger, which runs this.
  if ((await page.evaluate("'axe' in globalThis")) !== true) await page.evaluate(axe.source);
  const violations = await page.evaluate(async () => {
    const found = await (globalThis as unknown as { axe: typeof axe }).axe.run({ preload: false });
    return found.violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`);
  });
  const overflow = await page.evaluate(
    "Math.max(...[...document.querySelectorAll('html, .cards, dialog')].map((e) => e.scrollWidth - e.clientWidth))",
  );
  assert.deepEqual({ violations, overflow }, { violations: [], overflow: 0 }, what);
}
