import type { Command } from 'commander'

/**
 * The commands that are declared at the top level and documented under a noun: `hold` is `roost job hold`. This lets a
 * noun collect the commands of several plugins, and the spelling without the noun remains as a hidden alias.
 */
export const NOUNS: Readonly<Record<string, readonly string[]>> = {
  job: [
    'hold',
    'release',
    'suspend',
    'resume',
    'requeue',
    'signal',
    'resize',
    'checkpoint',
    'migrate',
    'restart',
    'attach',
    'event',
    'events',
  ],
  node: ['backup', 'restore', 'forgive', 'attributes', 'net'],
  space: ['topic', 'object'],
  serve: ['api', 'tes', 'prometheus'],
  dev: ['expr'],
}

/** The help section of the commands of plugin packages. */
export const PACKAGE_COMMANDS = 'Plugin commands:'

/** A command and the words that follow `roost` to invoke it. */
export interface ListedCommand {
  readonly words: readonly string[]
  readonly command: Command
}

export function nounOf(name: string): string | undefined {
  return Object.keys(NOUNS).find((noun) => NOUNS[noun]?.includes(name))
}

/** Moves top-level commands under their nouns. `typed`, the first word of the command line, also stays where it is. */
export function moveUnderNouns(program: Command, typed?: string): void {
  for (const [name, children] of Object.entries(NOUNS))
    for (const command of program.commands.filter((one) => children.includes(one.name())))
      if (command.parent === program) childOf(program, name)?.addCommand(command)
  const commands = program.commands.filter((command) => command.parent === program || command.name() === typed)
  Object.assign(program, { commands })
}

export function childOf(command: Command, word: string): Command | undefined {
  return command.commands.find((child) => child.name() === word || child.aliases().includes(word))
}

/** Returns the documented spelling of a command, such as `['job', 'hold']`. */
export function wordsOf(command: Command): string[] {
  return command.parent ? [...wordsOf(command.parent), command.name()] : []
}

/** Returns the subcommands that are not hidden, without `help`. */
export function documentedChildren(command: Command): Command[] {
  const visible = command.createHelp().visibleCommands(command)
  return command.commands.filter((child) => visible.includes(child))
}

/** Lists a command and all documented commands below it, parents first. */
export function descendants(command: Command): ListedCommand[] {
  return [{ words: wordsOf(command), command }, ...documentedChildren(command).flatMap(descendants)]
}
