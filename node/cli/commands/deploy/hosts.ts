import { parseArgs } from 'node:util'
import { readTextFile } from '../../../../lib/terminal/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { parseLabel } from '../../../config/index.ts'
import type { Flags } from '../../action.ts'
import { OFFER_FLAGS, readOfferFlags } from '../offer-flags.ts'

const FILE_BYTES_MAX = 1_048_576
const HOSTS_COUNT_MAX = 1_000
const JOIN_FLAGS = [...OFFER_FLAGS, 'availability', 'name', 'listen', 'port', 'announce', 'connect'] as const
const HINT = `a line is HOST, then labels such as Site=lyon, and any of ${JOIN_FLAGS.map((name) => `--${name}`).join(', ')}`

export interface Host {
  /** What ssh connects to, such as `lab-2` or `ann@10.0.0.7`. */
  readonly destination: string
  readonly labels: readonly string[]
  /** The arguments of `roost join`. */
  readonly joinArgs: readonly string[]
}

/** Reads the hosts from the arguments and `--hosts`. The command's flags are their defaults. Throws `USAGE`. */
export async function readHosts(destinations: readonly string[], flags: Flags): Promise<Host[]> {
  const defaults = [
    ...((flags['label'] ?? []) as readonly string[]),
    ...JOIN_FLAGS.flatMap((name) => (flags[name] === undefined ? [] : `--${name}=${flags[name]}`)),
  ]
  const hosts = new Map<string, Host>()
  const add = async (destination: string, words: readonly string[]): Promise<void> => {
    if (hosts.has(destination)) throw new RoostError('USAGE', `${destination} is listed twice`)
    if (hosts.size === HOSTS_COUNT_MAX) throw new RoostError('USAGE', `there are more than ${HOSTS_COUNT_MAX} hosts`)
    hosts.set(destination, await parseHost(destination, [...defaults, ...words]))
  }
  for (const destination of destinations) await add(destination, [])
  const file = flags['hosts']
  const text = typeof file === 'string' ? await readTextFile(file, FILE_BYTES_MAX) : ''
  for (const [index, line] of text.split(/\r\n?|\n/).entries())
    try {
      const [destination, ...words] = splitWords(line)
      if (destination !== undefined) await add(destination, words)
    } catch (cause) {
      const [problem] = (cause as Error).message.split(/\.\s/)
      throw new RoostError('USAGE', `${file}:${index + 1}: ${problem}`, { cause, hint: HINT })
    }
  if (hosts.size === 0)
    throw new RoostError('USAGE', 'there are no hosts', { hint: 'name them as you would for ssh, or use --hosts FILE' })
  return [...hosts.values()]
}

async function parseHost(destination: string, args: string[]): Promise<Host> {
  if (!/^\w[\w@.:/%+[\]-]*$/.test(destination))
    throw new RoostError('USAGE', `${JSON.stringify(destination)} is not an ssh destination`, {
      hint: 'write HOST, USER@HOST or ssh://USER@HOST:PORT',
    })
  const options = Object.fromEntries(JOIN_FLAGS.map((name) => [name, { type: 'string' } as const]))
  const { values, positionals: labels } = parseArgs({ args, options, allowPositionals: true })
  for (const label of labels) parseLabel(label, () => {})
  await readOfferFlags(values)
  return { destination, labels, joinArgs: Object.entries(values).map(([name, text]) => `--${name}=${text}`) }
}

/** Splits a line at spaces outside quotes, up to a comment. */
function splitWords(line: string): string[] {
  const words: string[] = []
  for (const [word] of line.matchAll(/(?:[^\s"']+|"[^"]*"|'[^']*')+|["']/g)) {
    if (word.startsWith('#')) break
    if (word === '"' || word === "'") throw new RoostError('USAGE', `a quote (${word}) is not closed`)
    words.push(word.replaceAll(/"([^"]*)"|'([^']*)'/g, '$1$2'))
  }
  return words
}
