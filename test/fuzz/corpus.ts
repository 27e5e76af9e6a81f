import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OutcomeStats } from './fuzzer.ts'

/**
 * The corpus has one file per target. Each line holds a distinct outcome and the shortest input known to produce it.
 * Inputs that once exposed a bug are kept permanently, under a label that starts with `fault`.
 */

export const CORPUS_DIR = join(import.meta.dirname, 'corpus')
/** Longer inputs are counted but not saved, to keep the repository small. */
const INPUT_BYTES_MAX = 640
const ACCEPTED_BYTES_MAX = 2_048
const LINES_COUNT_MAX = 48
/** Identifies codec errors. They are the same for every target, so they are saved only for `CODEC_TARGET`. */
const CODEC_MESSAGE = 'invalid CBOR'
const CODEC_TARGET = 'envelope'

export function readCorpus(name: string): Map<string, Uint8Array> {
  const path = fileOf(name)
  if (!existsSync(path)) return new Map()
  const lines = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line !== '')
  return new Map(
    lines.map((line) => {
      const [outcome = '', hex = ''] = line.split('\t')
      return [outcome, new Uint8Array(Buffer.from(hex, 'hex'))]
    }),
  )
}

/** Saves new outcomes, and shorter inputs for known ones. Returns the number of lines added. */
export function growCorpus(name: string, outcomes: ReadonlyMap<string, OutcomeStats>): number {
  const corpus = readCorpus(name)
  const before = corpus.size
  // Accepted inputs take priority, because the others can be derived from them.
  const inOrder = [...outcomes].toSorted(([one], [other]) => Number(isAccepted(other)) - Number(isAccepted(one)))
  for (const [outcome, { input }] of inOrder) {
    const known = corpus.get(outcome)
    if (outcome.includes(CODEC_MESSAGE) && name !== CODEC_TARGET) continue
    const isWorthIt = known === undefined ? corpus.size < LINES_COUNT_MAX : input.length < known.length
    if (isWorthIt && input.length <= (isAccepted(outcome) ? ACCEPTED_BYTES_MAX : INPUT_BYTES_MAX))
      corpus.set(outcome, input)
  }
  if (corpus.size === 0) return 0
  const lines = [...corpus].toSorted(([one], [other]) => (one < other ? -1 : 1))
  mkdirSync(CORPUS_DIR, { recursive: true })
  writeFileSync(
    fileOf(name),
    lines.map(([outcome, input]) => `${outcome}\t${Buffer.from(input).toString('hex')}\n`).join(''),
  )
  return corpus.size - before
}

function isAccepted(outcome: string): boolean {
  return outcome.startsWith('accepted')
}

function fileOf(name: string): string {
  return join(CORPUS_DIR, `${name}.tsv`)
}
