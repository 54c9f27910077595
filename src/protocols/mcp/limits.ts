import { KIB, MIB } from '../../base/limits.ts';

/** Bytes of a file in one answer. A model's context has room for little more. */
export const READ_BYTES_MAX = 256 * KIB;
export const READ_BYTES_DEFAULT = 64 * KIB;
/** Characters of new content. The SDK refuses messages above 4 MiB. */
export const WRITE_CHARACTERS_MAX = 2 * MIB;
export const LIST_ENTRIES_MAX = 1_000;
export const PATH_CHARACTERS_MAX = 4_096;

// One search -------------------------------------------------------------------------------------
export const SEARCH_RESULTS_MAX = 200;
export const SEARCH_PATTERN_CHARACTERS_MAX = 256;
/** Entries that are looked at. A larger tree has to be searched in parts. */
export const SEARCH_ENTRIES_MAX = 20_000;
/** Larger files are searched only in their first part. */
export const SEARCH_FILE_BYTES_MAX = 1 * MIB;
export const SEARCH_BYTES_MAX = 64 * MIB;
/** Length of the line that a result shows. */
export const SEARCH_LINE_CHARACTERS_MAX = 200;
