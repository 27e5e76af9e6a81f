import { readFileSync } from 'node:fs'
import { decodeText } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { machinesPopulation } from './machines.ts'
import type { Population } from './population.ts'
import { syntheticPopulation } from './synthetic.ts'
import { DIMENSION_COUNT_MAX, uniformPopulation } from './uniform.ts'

/** Parses `--population`: `synthetic`, `uniform:D` or a CSV file. Throws `USAGE` if it is invalid. */
export function readPopulation(text: string, seed: number): Population {
  if (text === 'synthetic') return syntheticPopulation(seed)
  const uniform = /^uniform:(.*)$/.exec(text)
  if (uniform === null) return machinesPopulation(readInput('--population', text), text, seed)
  const dimensionCount = /^\d{1,9}$/.test(uniform[1]!) ? Number(uniform[1]) : 0
  if (dimensionCount < 1 || dimensionCount > DIMENSION_COUNT_MAX)
    throw new RoostError(
      'USAGE',
      `--population: "${text}" needs a number of attributes from 1 to ${DIMENSION_COUNT_MAX}`,
    )
  return uniformPopulation(dimensionCount, seed)
}

/** Reads the text file that a flag names. Throws `USAGE` if it is unreadable or exceeds `INPUT_BYTES_MAX`. */
export function readInput(flag: string, file: string): string {
  let bytes: Buffer
  try {
    bytes = readFileSync(file)
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const what = code === 'ENOENT' ? 'cannot find file' : `cannot read (${code})`
    throw new RoostError('USAGE', `${flag}: ${what} ${file}`, { cause, file })
  }
  refuseCompressed(flag, file, bytes)
  if (bytes.length > INPUT_BYTES_MAX)
    throw new RoostError('USAGE', `${flag}: ${file} is larger than ${INPUT_BYTES_MAX} bytes`, { file })
  return decodeText(bytes, file)
}

/** Throws `USAGE` if the first bytes of a file are those of gzip, in which archives publish logs and traces. */
export function refuseCompressed(flag: string, file: string, bytes: Uint8Array): void {
  if (bytes[0] === 0x1f && bytes[1] === 0x8b)
    throw new RoostError('USAGE', `${flag}: ${file} is compressed`, { file, hint: 'unpack it with `gunzip`' })
}

/** The size limit for an input file, enough for an inventory of a million machines. */
const INPUT_BYTES_MAX = 268_435_456
