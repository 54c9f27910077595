/**
 * scripts/run-tests.sh runs many small test files in one process. Loading the product's modules
 * takes longer than the tests of most files, and simulations share the code that V8 has optimized.
 */
import { describe, it, mock } from 'node:test';
import { pathToFileURL } from 'node:url';
import { setProcessKeys } from '../../src/io/tls/process-keys.ts';

/**
 * Runs the tests of a file as a suite, so that its hooks apply only to them. Then restores the
 * mocks, the keys and the environment of the process.
 */
export async function runFile(file: string): Promise<void> {
  const environment = { ...process.env };
  await describe(file, async () => {
    // The runner counts failed tests, and not failed suites.
    await import(pathToFileURL(file).href).catch((error: Error) => it('loads', () => Promise.reject(error)));
  });
  mock.restoreAll();
  setProcessKeys(undefined);
  for (const name of Object.keys(process.env)) delete process.env[name];
  Object.assign(process.env, environment);
}
