import type { Command } from 'commander'
import { childOf, documentedChildren, PACKAGE_COMMANDS } from './command-tree.ts'

/** The sections of the help. `roost --help` shows the daily commands, and `roost help --all` also the rest. */
const GROUPS: Readonly<Record<string, { readonly daily: readonly string[]; readonly rest: readonly string[] }>> = {
  'Jobs:': {
    daily: ['run', 'submit', 'ps', 'logs', 'show', 'why', 'get', 'cancel', 'job'],
    rest: ['wait', 'rerun', 'diff', 'origin', 'exec', 'ssh', 'reserve', 'slurm'],
  },
  'Files and machines:': { daily: ['fs', 'nodes', 'find', 'top', 'node', 'ui'], rest: ['fleet'] },
  'Setup:': {
    daily: ['up', 'down', 'invite', 'join', 'status', 'doctor'],
    rest: ['leave', 'deploy', 'upgrade', 'recover', 'service', 'uninstall', 'context', 'vo'],
  },
  'Monitoring:': { daily: [], rest: ['metrics', 'usage', 'history', 'sql', 'alerts'] },
  'Services:': { daily: [], rest: ['app', 'space', 'serve'] },
  'Tools:': { daily: [], rest: ['dev', 'sim', 'sdk', 'completion'] },
}

/** Sorts the top-level commands into sections, and chooses those that the help shows. */
export function groupByTask(program: Command, { showsAll }: { readonly showsAll: boolean }): void {
  const packaged = program.commands.filter((command) => command.helpGroup() === PACKAGE_COMMANDS)
  const builtIn = Object.entries(GROUPS).flatMap(([heading, { daily, rest }]) =>
    [...daily, ...(showsAll ? rest : [])].flatMap((name) => {
      const command = childOf(program, name)
      return command && !packaged.includes(command) ? command.helpGroup(heading) : []
    }),
  )
  // Commander prints sections and commands in the order of this array.
  Object.assign(program, { commands: [...builtIn, ...packaged] })
  program.helpCommand(false)
  if (showsAll) program.configureHelp({ ...program.configureHelp(), subcommandDescription: withSubcommands })
  else program.addHelpText('after', 'Run `roost help --all` for all commands.')
}

function withSubcommands(command: Command): string {
  const summary = command.summary() || command.description()
  const names = documentedChildren(command).map((child) => child.name())
  return names.length > 0 ? `${summary}:\n${names.join(', ')}` : summary
}
