import { expect, test } from 'vitest'
import { EXIT } from '../../overlay/index.ts'
import { cliReference, listCommands } from '../../scripts/docs/cli-reference.ts'
import { readPage } from '../../scripts/docs/pages.ts'

const page = readPage('reference/cli.md')
const commands = (await listCommands()).map(({ words, command }) => ({ name: ['roost', ...words].join(' '), command }))

/** Returns the help text that the page shows for a command. */
const sectionOf = (name: string): string => page.split(`# ${name}\n`)[1]?.split('```')[1] ?? ''

test('the CLI reference matches the help (update it with `npm run docs`)', async () => {
  expect(page).toBe(await cliReference())
})

test.each(['up', 'run', 'reserve create', 'fs snap create', 'sim run', 'sim list'])('documents roost %s', (words) => {
  expect(sectionOf(`roost ${words}`)).toContain(`Usage: roost ${words}`)
})

test('every command has an example', () => {
  const leaves = commands.filter(({ command }) => command.commands.length === 0).map(({ name }) => name)
  expect(leaves.filter((name) => !new RegExp(`^ +(\\$ )?${name}( |$)`, 'm').test(sectionOf(name)))).toEqual([])
})

test('every flag is documented under its command', () => {
  for (const { name, command } of commands)
    for (const { flags } of command.options.filter(({ hidden }) => !hidden))
      expect(sectionOf(name), name).toContain(flags)
})

test('every exit status is documented', () => {
  for (const status of Object.values(EXIT)) expect(page).toMatch(new RegExp(`^\\| ${status} +\\|`, 'm'))
})
