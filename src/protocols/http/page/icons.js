// @ts-check
/** An icon for each kind of entry. The kind of a file follows from the end of its name. */
import { shape } from './dom.js';

const SHEET = 'M5 2.5h6.5l4 4v11h-10.5zM11.5 2.5v4h4';

/** Outlines on a square of 20 units, and the endings of each kind. */
const KINDS = {
  directory: { d: 'M2 4.5h5.5l2 2h8.5v10h-16z', endings: '' },
  symlink: { d: 'M4 16.5v-3a5 5 0 0 1 5-5h7M12 4.5l4 4-4 4', endings: '' },
  special: { d: 'M10 3l7 7-7 7-7-7zM10 10h.01', endings: '' },
  file: { d: SHEET, endings: '' },
  text: { d: `${SHEET}M7.5 10.5h5.5M7.5 13.5h5.5`, endings: 'txt md rst log doc docx odt rtf tex epub' },
  pdf: { d: `${SHEET}M8.5 15v-6h2a1.7 1.7 0 0 1 0 3.4h-2`, endings: 'pdf' },
  table: {
    d: 'M2.5 4h15v12h-15zM2.5 8h15M2.5 12h15M8 4v12',
    endings: 'csv tsv xls xlsx ods parquet db sqlite',
  },
  image: {
    d: 'M2.5 4h15v12h-15zM2.5 14l4.5-5 4 4.5 2.5-2.5 4 4M13.5 7.5h.01',
    endings: 'png jpg jpeg gif webp avif svg bmp ico tif tiff heic',
  },
  video: { d: 'M2.5 4h15v12h-15zM8.5 7.5l4 2.5-4 2.5z', endings: 'mp4 m4v mkv webm mov avi mpg mpeg' },
  audio: {
    d: 'M8 14.5v-10l8-1.5v10M8 14.5a2 2 0 1 1-4 0 2 2 0 0 1 4 0M16 13a2 2 0 1 1-4 0 2 2 0 0 1 4 0',
    endings: 'mp3 m4a ogg opus flac wav aac',
  },
  archive: {
    d: 'M2.5 4h15v4h-15zM4 8v8.5h12v-8.5M8 11h4',
    endings: 'zip tar gz tgz bz2 xz zst 7z rar deb rpm iso',
  },
  code: {
    d: 'M6.5 6l-4 4 4 4M13.5 6l4 4-4 4M11 4.5l-2 11',
    endings: 'js mjs ts tsx jsx json yaml yml toml xml html css c h cc cpp go rs py rb java sh sql proto',
  },
};

/** @typedef {Pick<import('./listing.js').Entry, 'name' | 'type'>} Named */
/** @typedef {keyof typeof KINDS} Kind */

const KIND_OF_ENDING = new Map(
  Object.entries(KINDS).flatMap(([kind, { endings }]) =>
    (endings.match(/\S+/g) ?? []).map((ending) => [ending, /** @type {Kind} */ (kind)]),
  ),
);

/**
 * @param {Named} entry
 * @returns {Kind}
 */
function kindOf({ type, name }) {
  if (type === 'directory' || type === 'symlink') return type;
  if (type !== 'file') return 'special';
  return KIND_OF_ENDING.get(/\.([^.]+)$/.exec(name)?.[1]?.toLowerCase() ?? '') ?? 'file';
}

/** @param {Named} entry */
export function iconOf(entry) {
  const kind = kindOf(entry);
  const attributes = { class: `kind ${kind}`, viewBox: '0 0 20 20', 'aria-hidden': 'true' };
  return shape('svg', attributes, shape('path', { d: KINDS[kind].d }));
}
