import { Command } from 'commander'
import { expect, test } from 'vitest'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { commands } from '../../../xfs/commands/index.ts'

function listCommands(parent: Command): Command[] {
  return parent.commands.flatMap((command) => [command, ...listCommands(command)])
}

test('the help of every command has examples, and their arguments and options parse', async () => {
  let help = ''
  const program = new Command().exitOverride().configureOutput({ writeOut: (text) => void (help += text) })
  commands.register(program, { output: {} } as CommandContext)
  const all = listCommands(program)
  for (const command of all) if (command.commands.length === 0) command.action(() => {})
  for (const command of all) {
    help = ''
    command.outputHelp()
    const examples = help.match(/(?<=^ {2}roost )fs .*/gm) ?? []
    expect(examples, command.name()).not.toEqual([])
    for (const example of examples)
      await program.parseAsync(example.replace(/ [<>] [\w.]+$/, '').match(/'[^']*'|\S+/g)!, { from: 'user' })
  }
})
