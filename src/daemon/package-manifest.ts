import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { defined } from '../base/assert.ts';

export interface Manifest {
  readonly version: string;
  /** Range of supported versions of Node.js. */
  readonly engines: { readonly node: string };
}

/** The folder of this package. This code runs in dist/cli, and in tests in dist/src/cli. */
export function packageFolder(): string {
  const folders = ['../..', '../../..'].map((up) => path.join(import.meta.dirname, up));
  const found = folders.find((folder) => existsSync(path.join(folder, 'package.json')));
  return defined(found, 'package.json');
}

/** package.json of this program. */
export const readManifest = (): Manifest =>
  JSON.parse(readFileSync(path.join(packageFolder(), 'package.json'), 'utf8')) as Manifest;
