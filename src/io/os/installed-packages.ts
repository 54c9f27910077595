import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { ifReadable } from './if-readable.ts';

export interface PackageFile {
  /** Begins with `node_modules`, as if all packages were in one such folder. */
  readonly name: string;
  readonly path: string;
}

const LOADABLE = /\.([cm]?js|json|node)$/;

/** The global folders of Node.js are left out, because they may lie in a home that hangs. */
function folderOf(script: string, name: string): string | undefined {
  const searched = createRequire(script).resolve.paths(name) ?? [];
  return searched.find((each) => each.endsWith('/node_modules') && existsSync(join(each, name)));
}

/** A native package has its binary in one of its optional dependencies. */
function filesOf(script: string, name: string, withOptional: boolean): PackageFile[] {
  const folder = folderOf(script, name);
  if (folder === undefined) return [];
  const root = join(folder, name);
  const manifest = realpathSync(join(root, 'package.json'));
  const { optionalDependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as Record<string, object>;
  const own = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((file) => LOADABLE.test(file))
    .map((file) => ({ name: join('node_modules', name, file), path: join(root, file) }));
  const optional = withOptional ? Object.keys(optionalDependencies) : [];
  return [...own, ...optional.flatMap((each) => filesOf(manifest, each, false))];
}

/** The node_modules in which `script` finds all of these npm packages. */
export function packagesFolder(script: string, names: readonly string[]): string | undefined {
  const folders = new Set(names.map((name) => folderOf(script, name)));
  return folders.size === 1 ? [...folders][0] : undefined;
}

/** The loadable files of these packages, which must have only optional dependencies. */
export const packageFiles = (script: string, names: readonly string[]): PackageFile[] =>
  names.flatMap((name) => ifReadable(() => filesOf(script, name, true)) ?? []);
