import type { Command } from 'commander'
import { nearest, RoostError } from '../../overlay/index.ts'
import { descendants, documentedChildren, nounOf, wordsOf } from './command-tree.ts'

/** What people type by analogy with other tools, and the command that does it. */
const MEANT: Readonly<Record<string, string>> = {
  jobs: 'ps',
  'job ls': 'ps',
  'job create': 'submit',
  'job rm': 'cancel',
  'job status': 'show',
  kill: 'cancel',
  machines: 'nodes',
  'node ls': 'nodes',
  'fleet ls': 'nodes',
  'fleet drain': 'node cordon',
  'vo group create': 'vo group add',
  'app ls': 'app find',
  'serve s3': 'fs s3 serve',
  users: 'vo members',
  volumes: 'fs ls',
  start: 'up',
  stop: 'down',
  whoami: 'status',
  version: '--version',
}

/** The nouns whose most used verbs stand alone. */
const NOUNS_OF_DAILY_VERBS: ReadonlySet<string> = new Set(['job', 'node', 'vo', 'serve'])

const SUGGESTIONS_MAX = 3

/** Returns the error for a word that is not a subcommand of `parent`. `program` must have all commands. */
export function unknownCommand(program: Command, parent: Command, word: string): RoostError {
  const guesses = guess(program, parent, word).slice(0, SUGGESTIONS_MAX)
  const help = `see \`roost help ${wordsOf(parent).join(' ') || '--all'}\``
  return new RoostError('USAGE', `unknown command '${word}'`, {
    hint: guesses.length > 0 ? `did you mean ${guesses.join(' or ')}?` : help,
  })
}

function guess(program: Command, parent: Command, word: string): string[] {
  const inFull = (words: readonly string[]): string => `\`roost ${words.join(' ')}\``
  const typed = [...wordsOf(parent), word === 'list' ? 'ls' : word].join(' ')
  if (Object.hasOwn(MEANT, typed)) return [`\`roost ${MEANT[typed]}\``]

  // The right word at the wrong level, as in `roost pause` or `roost job logs`.
  const below = descendants(parent).slice(1)
  const above = descendants(program).filter(
    ({ words }) => words.length === 1 && NOUNS_OF_DAILY_VERBS.has(parent.name()),
  )
  const exact = [...above, ...below].filter(({ command }) => command !== parent && command.name() === word)
  const depth = Math.min(...exact.map(({ words }) => words.length))
  const misplaced = exact.filter(({ words }) => words.length === depth).map(({ words }) => inFull(words))

  // `undrain` is close to `drain`, but it does the opposite.
  const isOpposite = (name: string): boolean => name === `un${word}` || word === `un${name}`
  const names = documentedChildren(parent).map((child) => child.name())
  const similar = nearest(
    word,
    names.filter((name) => !isOpposite(name)),
  )
  const guesses = [...(similar === undefined ? [] : [similar]), ...misplaced]
  if (guesses.length > 0 || parent !== program) return guesses

  const moved = below.filter(({ words: [noun, name = '', deeper] }) => nounOf(name) === noun && !deeper)
  const name = nearest(
    word,
    moved.map(({ command }) => command.name()),
  )
  return moved.filter(({ command }) => command.name() === name).map(({ words }) => inFull(words))
}
