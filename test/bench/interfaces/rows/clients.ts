/** The interfaces for programs that run no gateway: the library and MCP. */
import { expectNames } from '../file-sets.ts';
import type { Row } from '../row.ts';
import { libraryStore } from '../stores/library.ts';
import { mcpStore } from '../stores/mcp.ts';
import {
  afterWrite,
  type Interface,
  listing,
  PARALLEL,
  SERIAL,
  setOf,
  transfers,
  writeAndRead,
} from './transfers.ts';

const LIBRARY: Interface = {
  title: 'library',
  verbs: ['write', 'read'],
  peers: ['default'],
  uses: ['mounts'],
  open: libraryStore,
};

export const libraryRows: readonly Row[] = [...transfers(LIBRARY), listing(LIBRARY, 'list a folder')];

const MCP = { title: 'MCP', verbs: ['write', 'read'], peers: [], open: mcpStore } satisfies Interface;
const WANTED_TEXT = 'the text that one file has';

export const mcpRows: readonly Row[] = [
  ...[SERIAL, PARALLEL].flatMap((load) => writeAndRead(MCP, load)),
  listing(MCP, 'list a folder'),
  {
    ...afterWrite(MCP, PARALLEL),
    name: 'MCP: search the content of a folder',
    async run(turn) {
      const { name } = setOf(turn, MCP, PARALLEL);
      await using store = await MCP.open(turn);
      await store.put(`${name}/file-9999999`, Buffer.from(WANTED_TEXT));
      expectNames(await turn.timed(() => store.search(name, WANTED_TEXT)), 1);
    },
  },
];
