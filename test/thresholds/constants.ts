import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'

/**
 * Returns the value of `FILE NAME` from the source, so that a module need not export a constant for this test alone.
 * Throws if the constant has moved, or is more than arithmetic on numbers and on its file's other constants.
 */
export function constantAt(place: string): number {
  const [file, name] = place.split(' ') as [string, string]
  const source = readFileSync(join(import.meta.dirname, '../..', file), 'utf8')
  const text = new RegExp(`^(?:export )?const ${name} = ([A-Z\\d_ .*/+-]+)$`, 'm').exec(source)?.[1]
  if (text === undefined) throw new Error(`${file} has no numeric constant ${name}; update test/thresholds/table.ts`)
  return runInNewContext(text.replaceAll(/[A-Z][A-Z_]*/g, (other) => String(constantAt(`${file} ${other}`)))) as number
}
