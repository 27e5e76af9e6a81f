import { readdirSync } from 'node:fs'
import type { Argument, Command, Option } from 'commander'
import { printableLine } from '../../../lib/terminal/index.ts'
import type { Completion } from '../../../overlay/contract/index.ts'
import { readContexts } from '../../config/index.ts'
import { childOf, documentedChildren } from '../command-tree.ts'
import { pluginCompletions } from '../plugin-commands.ts'
import type { Session } from '../session.ts'

type Source = (session: Session, prefix: string) => Promise<readonly Completion[]> | readonly Completion[]

/** A key press must not hang on a daemon that does not answer. */
const ANSWER_MS_MAX = 5_000
/** The placeholders of values that a command checks itself, and lists in its help. */
const ENUMERATED = /^(access|engine|format|kind|level|scopes|shell|states)$/
/** Those of them that take a comma-separated list. */
const LISTS = /^(scopes|states)$/
/** Other members choose names, and a shell may insert a candidate without quoting it. */
const PLAIN_WORD = /^[\p{L}\p{N}_@:/.+=,-]+$/u

/** Returns the candidates for the last of a command line's words. */
export async function candidatesFor(
  session: Session,
  program: Command,
  words: readonly string[],
): Promise<Completion[]> {
  const current = words.at(-1) ?? ''
  const [, flag, value = current] = /^(--[^=]+=)(.*)/s.exec(current) ?? []
  const before = [...words.slice(0, -1), ...(flag ? [flag.slice(0, -1)] : [])]
  if (before.includes('--')) return []
  const { command, option, operandsCount } = positionAfter(program, before)
  let found: readonly Completion[]
  if (option) found = await valuesOf(session, option, value)
  else if (flag) found = []
  else if (current.startsWith('-')) found = flagsOf(program, command)
  else {
    const all = command.registeredArguments
    const argument = all[operandsCount] ?? all.find(({ variadic }) => variadic)
    const values = argument && before[0] !== 'help' ? await valuesOf(session, argument, value) : []
    found = [...(operandsCount === 0 ? subcommandsOf(command) : []), ...values]
  }
  return found
    .filter(({ word }) => word.startsWith(value) && PLAIN_WORD.test(word))
    .map(({ word, about = '' }) => ({ word: (flag ?? '') + word, about: printableLine(about) }))
}

interface Position {
  readonly command: Command
  /** The flag whose value comes next. */
  readonly option: Option | undefined
  readonly operandsCount: number
}

function positionAfter(program: Command, words: readonly string[]): Position {
  let command = program
  let option: Option | undefined
  let operandsCount = 0
  for (const word of words) {
    if (option) option = undefined
    else if (word.startsWith('-'))
      option = [...command.options, ...program.options].find(
        (one) => one.required && [one.long, one.short].includes(word),
      )
    else if (word !== 'help' || command !== program) {
      const child = operandsCount === 0 ? childOf(command, word) : undefined
      if (child) command = child
      else operandsCount++
    }
  }
  return { command, option, operandsCount }
}

function subcommandsOf(command: Command): Completion[] {
  return [
    ...documentedChildren(command).map((child) => ({
      word: child.name(),
      about: child.summary() || child.description(),
    })),
    ...(command.parent ? [] : [{ word: 'help', about: 'show help for a command' }]),
  ]
}

function flagsOf(program: Command, command: Command): Completion[] {
  const options = [...new Set([...command.options, ...program.options])].filter(({ hidden }) => !hidden)
  return [
    ...options.flatMap(({ long, description }) => (long ? { word: long, about: description } : [])),
    { word: '--help' },
  ]
}

/** Returns the values of an argument or flag: its choices, or what its placeholder stands for. */
async function valuesOf(session: Session, slot: Argument | Option, prefix: string): Promise<readonly Completion[]> {
  const placeholder = 'flags' in slot ? (/[<[](\w+)/.exec(slot.flags)?.[1] ?? '') : slot.name()
  const choices = slot.argChoices ?? (ENUMERATED.test(placeholder) ? choicesIn(slot.description) : undefined)
  const chosen = LISTS.test(placeholder) ? prefix.slice(0, prefix.lastIndexOf(',') + 1) : ''
  if (choices) return choices.map((word) => ({ word: chosen + word }))
  const source = sourceFor(placeholder, slot)
  const fixed = source === jobs ? [{ word: '@last', about: 'the most recently submitted job' }] : []
  try {
    return [...fixed, ...((await source?.(session, prefix)) ?? [])]
  } catch {
    // A message about the daemon would garble the command line.
    return fixed
  }
}

/** Reads a description that lists the values, such as `yaml (default), jsdl or jdl`. */
function choicesIn(description: string): string[] | undefined {
  const plain = description.replaceAll(/ \([^)]*\)/g, '')
  return /(?:^|: )((?:[a-z-]+, )*[a-z-]+ or [a-z-]+)(?:$|;)/.exec(plain)?.[1]?.split(/, | or /)
}

function sourceFor(placeholder: string, slot: Argument | Option): Source | undefined {
  if (/(^|-)jobs?(-|$)/.test(placeholder)) return jobs
  if (/^(node|machine)s?$/.test(placeholder)) return machines
  if (/^volumes?$/.test(placeholder)) return volumes
  if (slot.name() === 'context')
    return ({ host }) => readContexts(host.env).contexts.map(({ name }) => ({ word: name }))
  if (slot.description.includes('VOLUME:')) return slot.description.includes('local') ? filesOrVolumeRoots : volumeRoots
  return undefined
}

const jobs: Source = (session, prefix) => pluginCompletions(session, 'job', prefix, AbortSignal.timeout(ANSWER_MS_MAX))

const machines: Source = async (session) => {
  const { nodes } = await ask<{ nodes: { name: string; state: string }[] }>(session, '/nodes')
  return nodes.map(({ name, state }) => ({ word: name, about: state }))
}

const volumes: Source = (session, prefix) =>
  pluginCompletions(session, 'volume', prefix, AbortSignal.timeout(ANSWER_MS_MAX))

const volumeRoots: Source = async (session, prefix) =>
  (await volumes(session, prefix)).map(({ word }) => ({ word: `${word}:/` }))

/** Leaves a word to the shell if a local file starts with it. */
const filesOrVolumeRoots: Source = (session, prefix) =>
  readdirSync('.').some((name) => name.startsWith(prefix)) ? [] : volumeRoots(session, prefix)

async function ask<Reply>(session: Session, path: string): Promise<Reply> {
  return (await (await session.fetch(path, { signal: AbortSignal.timeout(ANSWER_MS_MAX) })).json()) as Reply
}
