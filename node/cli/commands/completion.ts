import type { Command } from 'commander'
import { RoostError } from '../../../overlay/index.ts'
import { documentedChildren } from '../command-tree.ts'
import { addAllPluginCommands } from '../plugin-commands.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'

/** The subcommands and flags that can follow a command. */
interface Completions {
  /** The command's path, which is empty for the root. */
  readonly path: readonly string[]
  readonly commands: readonly { readonly name: string; readonly about: string }[]
  readonly flags: readonly string[]
}

const SHELLS: Readonly<Record<string, (all: readonly Completions[]) => string>> = { bash, zsh, fish }

/** `roost completion SHELL`: generates a completion script from the command definitions. */
export async function completion(
  session: Session,
  [shell]: readonly string[],
  _flags: Flags,
  program: Command,
): Promise<void> {
  const make = Object.hasOwn(SHELLS, shell!) ? SHELLS[shell!] : undefined
  if (!make)
    throw new RoostError('USAGE', `completion is not supported for the shell "${shell}"`, {
      hint: `supported shells: ${Object.keys(SHELLS).join(', ')}`,
    })
  await addAllPluginCommands(program, session)
  const script = make(collect(program, []))
  session.output.document({ shell, script })
  session.output.line(script.trimEnd())
}

function collect(command: Command, path: readonly string[]): Completions[] {
  const globals = ['--json', '--verbose', '--data', '--config', '--context', '--help']
  const own: Completions = {
    path,
    commands: [
      ...documentedChildren(command).map((child) => ({ name: child.name(), about: child.description() })),
      ...(path.length === 0 ? [{ name: 'help', about: 'show help for a command' }] : []),
      ...command.registeredArguments.flatMap((argument) => WORDS_OF_ARGUMENTS[argument.name()] ?? []),
    ],
    flags: [...new Set([...command.options.flatMap(({ hidden, long }) => (hidden ? [] : (long ?? []))), ...globals])],
  }
  return [own, ...documentedChildren(command).flatMap((child) => collect(child, [...path, child.name()]))]
}

const LAST = { name: '@last', about: 'the most recently submitted job' }

/** Completion candidates by argument name. For other arguments, the shell offers file names. */
const WORDS_OF_ARGUMENTS: Readonly<Record<string, Completions['commands']>> = {
  shell: Object.keys(SHELLS).map((name) => ({ name, about: `for ${name}` })),
  job: [LAST],
  jobs: [LAST],
}

/**
 * Generates shell `case` branches, longest path first because the first match wins. Patterns match whole words, so
 * `node` does not match `nodes`.
 */
function cases(all: readonly Completions[], body: (words: Completions) => string): string {
  return all
    .toReversed()
    .map((words) => {
      const path = words.path.join(' ')
      return `    ${path === '' ? '*' : `" ${path}"|" ${path} "*`}) ${body(words)} ;;`
    })
    .join('\n')
}

function bash(all: readonly Completions[]): string {
  const body = ({ commands, flags }: Completions): string =>
    `words="${commands.map(({ name }) => name).join(' ')}" flags="${flags.join(' ')}"`
  return `# roost completion bash > ~/.local/share/bash-completion/completions/roost
_roost() {
  local current=\${COMP_WORDS[COMP_CWORD]} path= word words flags
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case $word in
      --) return ;;
      -*|help) ;;
      *) path="$path $word" ;;
    esac
  done
  case $path in
${cases(all, body)}
  esac
  case $current in -*) words=$flags ;; esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _roost roost
`
}

function zsh(all: readonly Completions[]): string {
  const body = ({ commands, flags }: Completions): string => {
    const described = commands.map(({ name, about }) => `'${quoteZsh(`${name}:${about}`)}'`)
    return `found=(${described.join(' ')}) flags=(${flags.join(' ')})`
  }
  return `#compdef roost
# roost completion zsh > "\${fpath[1]}/_roost"
_roost() {
  local path_="" word
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case $word in
      --) _files; return ;;
      -*|help) ;;
      *) path_="$path_ $word" ;;
    esac
  done
  local -a found flags
  case $path_ in
${cases(all, body)}
  esac
  if [[ $PREFIX == -* ]]; then
    compadd -- $flags
  elif (( $#found )); then
    _describe roost found
  else
    _files
  fi
}
if [ "$funcstack[1]" = "_roost" ]; then _roost "$@"; else compdef _roost roost; fi
`
}

function quoteZsh(text: string): string {
  return text.replace(/'/g, `'\\''`)
}

function fish(all: readonly Completions[]): string {
  const lines = all.flatMap(({ path, commands, flags }) => {
    const condition = path.length === 0 ? '__fish_use_subcommand' : seenInFish(path, all)
    return [
      ...commands.map(
        ({ name, about }) => `complete -c roost -f -n '${condition}' -a ${name} -d '${quoteFish(about)}'`,
      ),
      ...flags.map((flag) => `complete -c roost -n '${condition}' -l ${flag.replace(/^--/, '')}`),
    ]
  })
  return `# roost completion fish > ~/.config/fish/completions/roost.fish\n${lines.join('\n')}\n`
}

/**
 * Builds the fish condition for a command path. It excludes subcommands of the same name, so that `down` does not match
 * `dev down`.
 */
function seenInFish(path: readonly string[], all: readonly Completions[]): string {
  const seen = path.map((word) => `__fish_seen_subcommand_from ${word}`)
  const groups = all.filter((words) => words.path.length === 1 && path.length === 1 && words.path[0] !== path[0])
  const others = groups
    .filter(({ commands }) => commands.some(({ name }) => name === path[0]))
    .map((words) => `not __fish_seen_subcommand_from ${words.path[0]}`)
  return [...seen, ...others].join('; and ')
}

function quoteFish(text: string): string {
  return text.replace(/[\\']/g, '\\$&')
}
