import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import type { Asset } from '../../protocols/http/gateway.ts';
import { packageFolder } from '../package-manifest.ts';

/** The page has no build step: the gateway serves the source files. */
const FOLDER = path.join(packageFolder(), 'src/protocols/http/page');

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
};
function asset(url: string, file: string): Asset {
  return { path: url, type: TYPES[path.extname(file)]!, text: readFileSync(file, 'utf8') };
}

export const gatewayAssets = (): readonly Asset[] => [
  asset('/', path.join(FOLDER, 'index.html')),
  ...readdirSync(FOLDER)
    .filter((file) => /\.(css|js)$/.test(file))
    .map((file) => asset(`/${file}`, path.join(FOLDER, file))),
  asset('/uplot.js', createRequire(import.meta.url).resolve('uplot/dist/uPlot.iife.min.js')),
  asset('/uplot.css', createRequire(import.meta.url).resolve('uplot/dist/uPlot.min.css')),
];
