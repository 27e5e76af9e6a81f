import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { childOf, documentedChildren, nounOf } from '../../../node/cli/command-tree.ts'
import { listCommands } from '../../../scripts/docs/cli-reference.ts'
import { ROOT } from '../../../scripts/docs/pages.ts'

const commands = (await listCommands()).map(({ words, command }) => ({ path: words.join(' '), command }))
const flags = commands.flatMap(({ path, command }) =>
  command.options.filter(({ hidden }) => !hidden).map((option) => ({ path, option, usage: `${path} ${option.flags}` })),
)
const usagesOf = (pattern: RegExp): string[] => flags.map(({ usage }) => usage).filter((usage) => pattern.test(usage))
const pathsWith = (long: string): string[] => flags.filter(({ option }) => option.long === long).map(({ path }) => path)

/** The sources, without their comments. */
const sources = globSync('{aem,lib,node,overlay,plugins,xfs}/**/*.ts', { cwd: ROOT })
  .sort()
  .map((file) => ({ file, text: readFileSync(join(ROOT, file), 'utf8').replaceAll(/^ *(\/\/|\/?\*).*/gm, '') }))

test('listing, creating and removing are `ls`, `create` and `rm`', () => {
  const rivals = commands.filter(({ path }) => / (list|mk|make|new|add|remove|del|delete)$/.test(path))
  // These add to a set, and create nothing with a name of its own.
  expect(rivals.map(({ path }) => path)).toEqual([
    'dev add',
    'fs replica add',
    'vo group add',
    'vo inviters add',
    'vo ssh-key add',
  ])
})

test.each(Object.entries({ ls: 'list', rm: 'remove' }))('`%s` can also be typed as `%s`', (verb, alias) => {
  const lacking = commands.filter(({ command }) => childOf(command, verb) !== childOf(command, alias))
  expect(lacking.map(({ path }) => path)).toEqual([])
})

test('whatever can be created can be listed and removed', () => {
  const nouns = commands.filter(({ command }) => childOf(command, 'create'))
  const lacking = nouns.filter(({ command }) => !childOf(command, 'ls') || !childOf(command, 'rm'))
  expect(lacking.map(({ path }) => path)).toEqual([])
})

test.each([
  '--member <name>',
  '--node <node>',
  '-w, --where <expression>',
  '-w, --watch',
  '-f, --follow',
  '--every <duration>',
  '--format <format>',
  '-a, --all',
  '-y, --yes',
  '-d, --detach',
  '-n, --count <number>',
  '--reason <text>',
  '--for <duration>',
  '--ttl <duration>',
  '--timeout <duration>',
  '--until <time>',
  '--memory <size>',
])('%s is spelled the same everywhere', (spelling) => {
  const long = /--\w+/.exec(spelling)![0]
  const same = flags.filter(({ option }) => option.long === long)
  expect(same.length).toBeGreaterThan(1)
  expect(same.filter(({ option }) => option.flags !== spelling).map(({ usage }) => usage)).toEqual([])
})

test('no flag competes with --member, --node, --where, --every or --format', () => {
  expect(usagesOf(/--(user|owner|machine|host|filter|interval|refresh|output-format) </)).toEqual([])
})

test('whatever refreshes at an interval has --watch or --follow', () => {
  const watching = [...pathsWith('--watch'), ...pathsWith('--follow')]
  // This one sets a schedule.
  expect(pathsWith('--every').filter((path) => !watching.includes(path))).toEqual(['fs snap schedule'])
})

test('whatever prints CSV has both --csv and --format csv', () => {
  const offering = flags.filter(({ option }) => /\bcsv\b/.test(option.description) && /<format>/.test(option.flags))
  expect([...new Set(offering.map(({ path }) => path))]).toEqual(pathsWith('--csv'))
  expect(pathsWith('--format')).toEqual(expect.arrayContaining(pathsWith('--csv')))
})

test('sizes and durations take units', () => {
  // Core-hours are a unit of their own.
  expect(usagesOf(/<(ms|seconds|minutes|hours|days|bytes|[kmg]i?b)>/i)).toEqual(['vo quota set --core-hours <hours>'])
})

test('commands print times, sizes and durations with the shared formats', () => {
  const ownFormat =
    /toLocale\w*String|toUTCString|utcMinuteText|toISOString\(\)\.(slice\(0, 1[06]\)|replace)|\)\} ?(s|[KMG]i?B)`/
  // Slurm's commands print what Slurm does.
  const printing = sources.filter(({ file }) => /\/commands\/(?!slurm)/.test(file))
  expect(printing.filter(({ text }) => ownFormat.test(text)).map(({ file }) => file)).toEqual([])
})

test('messages name commands by their documented spellings', () => {
  const isDocumented = (words: readonly string[]): boolean => {
    let command = commands[0]!.command
    for (const word of words) {
      const child = childOf(command, word)
      if (!child)
        return command.parent ? command.commands.length === 0 || command.registeredArguments.length > 0 : !nounOf(word)
      if (child.name() !== word || !documentedChildren(command).includes(child)) return false
      command = child
    }
    return true
  }
  const wrong = sources.flatMap(({ file, text }) =>
    (text.match(/(?<=`roost )[a-z][a-z\d-]*( [a-z][a-z\d-]*)*/g) ?? [])
      .filter((line) => !isDocumented(line.replace(/^help /, '').split(' ')))
      .map((line) => `${file}: ${line}`),
  )
  expect(wrong).toEqual([])
})
