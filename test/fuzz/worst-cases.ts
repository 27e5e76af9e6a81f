import { BLOCK_BYTES_MAX } from '../../lib/common/streams/blocks.ts'
import { packParcel, PARCELLED_COUNT_MAX } from '../../xfs/protocol/parcel.ts'
import { compressedBlock, dhtContact } from './stored-data.ts'

/** Inputs at and past the parsers' limits, worst cases for their regular expressions, and inputs that exposed a bug. */

type WorstCase = readonly [target: string, what: string, isAccepted: boolean, make: () => string | Uint8Array]

const KIB = 1024
const MIB = 1024 ** 2
const SCRIPT = '#!/bin/sh\n#ROOST env-from: venv:.venv\n. .venv/bin/activate\n'
const SYNC = 'url: ldap://a\nbase: b\ngroups: { lab: c }\nusers:\n'
const CDI = 'kind: nvidia.com/gpu\ndevices: []\n'
const MEMBER = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'

/** Returns a text of `length` characters that has `middle` repeated between its start and its end. */
function filled(length: number, start: string, middle: string, end = ''): string {
  return start.padEnd(length - end.length, middle) + end
}

function numbered(count: number, line: (at: number) => string): string {
  return Array.from({ length: count }, (_, at) => line(at)).join('')
}

const objects = (count: number): Uint8Array => packParcel(Array.from({ length: count }, () => Uint8Array.of(1)))
const directories = (count: number): string =>
  numbered(count, (at) => `{"path":"${at}","mode":0,"mtimeMs":0,"type":"directory"}\n`)

export const WORST_CASES: readonly WorstCase[] = [
  ['item-lines', 'the most lines', true, () => 'abc\n'.repeat(1_000_000)],
  ['item-lines', 'the largest file of short lines', false, () => filled(4 * MIB, '', 'a\n')],
  ['item-lines', 'the largest file', true, () => filled(4 * MIB, '', `${'a'.repeat(32 * KIB)}\n`)],
  ['item-lines', 'a byte too many', false, () => filled(4 * MIB + 1, '', `${'a'.repeat(99)}\n`)],
  ['item-lines', 'a line that is too long', false, () => 'a'.repeat(32 * KIB + 1)],
  ['item-table', 'the most rows', true, () => `a,b\n${'1,2\n'.repeat(1_000_000)}`],
  ['item-table', 'the largest file of short rows', false, () => filled(4 * MIB, '', 'a\n')],
  ['item-table', 'the most columns', true, () => `${numbered(256, (at) => `c${at},`)}\n${'1,'.repeat(256)}`],
  ['item-table', 'a column too many', false, () => `${numbered(257, (at) => `c${at},`)}\n${'1,'.repeat(257)}`],
  ['item-table', 'only separators', false, () => filled(4 * MIB, 'a', ',')],
  ['item-table', 'only quotes', false, () => filled(4 * MIB, 'a\n', '"')],
  ['item-commands', 'the largest file of short lines', false, () => filled(4 * MIB, '', 'a\n')],
  ['item-commands', 'only backslashes', false, () => filled(4 * MIB, '', '\\', 'a')],
  ['item-commands', 'unclosed here-documents', true, () => `${'cat <<a \\\n'.repeat(3_000)}b\n`.repeat(128)],
  ['bash-syntax', 'unclosed here-documents', true, () => filled(64 * KIB, '', '<<a\n')],
  ['bash-syntax', 'here-documents on one line', true, () => filled(64 * KIB, '', '<<a')],
  ['bash-syntax', 'a long delimiter', true, () => `<<${'a'.repeat(32_000)}${'\n'.repeat(32_000)}`],
  ['job-activation', 'a long word', true, () => filled(4 * MIB, `${SCRIPT}echo `, 'a')],
  ['job-activation', 'a long quoted word', true, () => filled(4 * MIB, `${SCRIPT}echo "`, 'a', '"')],
  ['job-activation', 'many arguments', true, () => filled(96 * KIB, `${SCRIPT}echo`, ' a')],
  ['job-activation', 'many spaces', true, () => filled(96 * KIB, `${SCRIPT}echo`, ' ', 'a')],
  ['job-activation', 'many commands', true, () => filled(4 * MIB, SCRIPT, 'python train.py --rate 0.1\n')],
  ['job-activation', 'a byte too many', false, () => filled(4 * MIB + 1, SCRIPT, '\n')],
  ['job-activation', 'many shifts', true, () => filled(MIB, SCRIPT, 'a=$((1<<b))\n')],
  ['job-activation', 'unclosed here-documents', true, () => filled(MIB, SCRIPT, 'cat <<a\n')],
  ['job-activation', 'unclosed substitutions', true, () => filled(MIB, SCRIPT, '$(\n')],
  ['job-activation', 'a directory that doubles', true, () => SCRIPT + 'cd $PWD/$PWD\n'.repeat(40)],
  ['job-activation', 'many relative directories', true, () => filled(MIB, SCRIPT, 'cd a\n')],
  [
    'job-activation',
    'many long variables',
    true,
    () => filled(MIB, `${SCRIPT}A=${'a'.repeat(4_000)}\n`, `echo${' $A'.repeat(99)}\n`),
  ],
  ['job-nextflow', 'a long indentation', true, () => filled(MIB, '#!/bin/sh\n#SBATCH --no-requeue\n', ' ', 'a')],
  ['requirements', 'a long name', true, () => filled(128 * KIB, '', 'a')],
  ['requirements', 'many spaces', true, () => filled(128 * KIB, 'a', ' ', '?')],
  ['requirements', 'many brackets', true, () => filled(128 * KIB, 'a', '[')],
  ['conda-file', 'an alias without an anchor', false, () => 'dependencies: [*a]'],
  ['conda-file', 'an alias of the name', true, () => 'name: &a lab\ndependencies: [*a]'],
  ['conda-file', 'many keys', true, () => `dependencies: []\n${numbered(40_000, (at) => `k${at}: a\n`)}`],
  [
    'poetry-lock',
    'the largest file',
    true,
    () =>
      filled(
        16 * MIB,
        numbered(100_000, (at) => `[[package]]\nname = "p${at}"\nversion = "1"\n`),
        '#',
      ),
  ],
  ['poetry-lock', 'a byte too many', false, () => filled(16 * MIB + 1, '', '#')],
  [
    'uv-lock',
    'a long chain',
    true,
    () =>
      `[[package]]\nsource.virtual = "."\n${numbered(50_000, (at) => `dependencies = [{ name = "p${at}" }]\n[[package]]\nname = "p${at}"\n`)}`,
  ],
  ['conda-record', 'null', false, () => 'null'],
  ['conda-record', 'a number as its files', true, () => '{"name": "a", "version": "1", "build": "0", "files": 1}'],
  ['direct-url', 'null', false, () => 'null'],
  ['direct-url', 'a number as its URL', false, () => '{"url": 1, "dir_info": {"editable": true}}'],
  ['pip-conf', 'many empty lines', true, () => '\n'.repeat(128 * KIB)],
  ['wheel-metadata', 'a long version', true, () => filled(128 * KIB, 'Name: pkg\nVersion: ', '1')],
  ['wheel-record', 'a NUL in a path', false, () => 'a\0b,,\n'],
  [
    'ldap-sync',
    'the largest file',
    true,
    () => filled(4 * MIB, SYNC + numbered(64_000, (at) => `  u${at}: ${MEMBER}\n`), '#'),
  ],
  ['ldap-sync', 'a byte too many', false, () => filled(4 * MIB + 1, `${SYNC}  u: ${MEMBER}\n`, '#')],
  ['ldap-sync', 'a user twice', false, () => SYNC + `  u: ${MEMBER}\n`.repeat(2)],
  ['ldif', 'many entries', true, () => numbered(200_000, (at) => `dn: uid=u${at},dc=org\nuid: u${at}\n\n`)],
  ['cdi-spec', 'many keys', true, () => CDI + numbered(40_000, (at) => `k${at}: a\n`)],
  ['cdi-spec', 'the largest file', true, () => filled(4 * MIB, CDI, '#')],
  ['cdi-spec', 'a byte too many', false, () => filled(4 * MIB + 1, CDI, '#')],
  ['host-list', 'the most hosts', true, () => numbered(1_000, (at) => `h${at} --cores 2\n`)],
  ['host-list', 'a host too many', false, () => numbered(1_001, (at) => `h${at}\n`)],
  ['host-list', 'the largest file', true, () => filled(MIB, 'h a=', "''")],
  ['host-list', 'a byte too many', false, () => filled(MIB + 1, 'h\n', '\n')],
  ['rate', 'too many digits', false, () => '9'.repeat(400)],
  ['rate', 'digits before a wrong unit', false, () => filled(128 * KIB, '', '9', 'x')],
  ['duration', 'too many digits', false, () => filled(128 * KIB, '', '9', 'x')],
  ['address-range', 'many brackets', false, () => filled(128 * KIB, '[', ']:1', 'x')],
  ['manifest', 'the most entries', true, () => directories(1_000_000)],
  ['manifest', 'an entry too many', false, () => directories(1_000_001)],
  ['s3-parts', 'text that is not JSON', false, () => '{'],
  [
    's3-parts',
    'too many parts',
    false,
    () => JSON.stringify({ runs: Array(10_000).fill({ bytes: 0, count: 10_000 }) }),
  ],
  ['blocks', 'the largest block', true, () => compressedBlock(BLOCK_BYTES_MAX)],
  ['blocks', 'a byte too many', false, () => compressedBlock(BLOCK_BYTES_MAX + 1, BLOCK_BYTES_MAX + 1)],
  ['blocks', 'a decompression bomb', false, () => compressedBlock(128 * MIB)],
  ['blocks', 'an incomplete block', false, () => compressedBlock(BLOCK_BYTES_MAX).subarray(0, -1)],
  ['parcel', 'the most objects', true, () => objects(PARCELLED_COUNT_MAX)],
  ['parcel', 'an object too many', false, () => objects(PARCELLED_COUNT_MAX + 1)],
  ['dht-reply', 'only empty fields', true, () => Buffer.alloc(4 * MIB, Uint8Array.of(0x12, 0))],
  ['dht-reply', 'only nodes', true, () => Buffer.concat(Array.from({ length: 80_000 }, (_, at) => dhtContact(8, at)))],
]
