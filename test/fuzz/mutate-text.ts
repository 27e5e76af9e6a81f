import { pick, type Rng } from '../../overlay/index.ts'
import { mutateBytes } from './mutate-bytes.ts'

/** Mutations of tokens and lines, which byte mutations rarely leave intact. */

/** Unbalanced delimiters, and tokens with a special meaning in one of the formats. */
const EDGES = [
  ...[
    '[',
    '{',
    '(',
    '<',
    '"',
    "'",
    '`',
    '\\',
    '$',
    '&',
    '*',
    '!',
    '|',
    '>',
    '#',
    '%',
    '-',
    ':',
    ',',
    ';',
    '=',
    '\n',
    '\t',
  ],
  ...['0', '-0', '-1', '1e999', '9007199254740993', '0x7fffffff', '1-10000', '99999999999999999999', 'NaN', 'null'],
  ...[
    '{ a: ',
    '- - - ',
    '? ',
    '&a [*a, *a, *a, *a]',
    '<<: *a',
    '!!binary ',
    '%YAML 1.1\n---\n',
    '\n---\n',
    '__proto__: 1\n',
  ],
  ...[
    '<!DOCTYPE a [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;">]>',
    '&b;',
    '<a>',
    '</',
    '<![CDATA[',
    ']]>',
    '&#0;',
    '&#x10ffff;',
  ],
  ...[
    '\n#SBATCH ',
    '\n#ROOST ',
    '\n#% vishnu_',
    '--',
    '%A_%a',
    '$(',
    '[ a = ',
    'other.',
    'undefined',
    '\u0000',
    '\ufeff',
    '\u2028',
  ],
]

const TOKEN = /[\w.]+|\s+|[^\w\s]/gu
const LENGTH_MAX = 96 * 1024

export function mutateText(input: Uint8Array, rng: Rng, others: readonly Uint8Array[]): Uint8Array {
  const text = Buffer.from(input).toString()
  const kind = rng.below(32)
  // Keep this mutation rare: it already costs as much time as all the others combined.
  if (kind === 0) return Buffer.from(repeated(text, rng))
  if (kind < 4) return mutateBytes(input, rng, others)
  if (kind < 12) return Buffer.from(changed(text.split('\n'), others, '\n', rng).join('\n'))
  return Buffer.from(changed(text.match(TOKEN) ?? [], others, TOKEN, rng).join(''))
}

/** Deletes, duplicates or moves some parts, or inserts a part from another input. */
function changed(parts: string[], others: readonly Uint8Array[], by: string | RegExp, rng: Rng): string[] {
  const at = rng.below(parts.length + 1)
  const count = rng.below(4) === 0 ? rng.below(8) : 1
  const fragment = parts.slice(at, at + count)
  const other = Buffer.from(pick(others, rng) ?? []).toString()
  const foreign = typeof by === 'string' ? other.split(by) : (other.match(by) ?? [])
  const instead = [
    [],
    [...fragment, ...fragment],
    [pick(EDGES, rng)!],
    [pick(foreign, rng) ?? ''],
    [pick(EDGES, rng)!, ...fragment],
  ]
  const next = parts.toSpliced(at, count, ...pick(instead, rng)!)
  return rng.below(4) === 0 ? next.toSpliced(rng.below(next.length + 1), 0, ...fragment) : next
}

/** Repeats a fragment, up to the maximum size of a job file. */
function repeated(text: string, rng: Rng): string {
  const at = rng.below(text.length + 1)
  const fragment = rng.below(2) === 0 ? pick(EDGES, rng)! : text.slice(at, at + 1 + rng.below(64))
  const left = Math.max(0, LENGTH_MAX - text.length) / Math.max(1, fragment.length)
  return text.slice(0, at) + fragment.repeat(Math.floor(left ** rng.real())) + text.slice(at)
}
