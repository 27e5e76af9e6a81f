import { posix } from 'node:path'
import { ACTIVE_ENVIRONMENT, isInstalledEnvironment } from '../../protocol/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { Invocation } from '../invocation.ts'

/** How much of a command is examined. The rest is data, such as an embedded file. */
const COMMAND_CHARS_MAX = 8_192
/** How much text a script's variables may expand to in all. After that, their values count as unknown. */
const EXPANDED_CHARS_MAX = 16 * 1024 ** 2

/**
 * A simple command, without its keywords, redirections and comment, or the start of a here-document. Quoted text and
 * substitutions stay whole.
 */
const COMMAND =
  /#.*|\b(?:if|then|elif|else|do)\s|(?![\s{!])(?:(?!\s(?:#|\d?[<>]))(?:"(?:\\[^]|[^"\\])*"|'[^']*'|\$\([^)]*\)?|\\[^]|[^\n;&|()<>"']))+|<<-? *['"]?(\w+)/gm
/** A shell that runs quoted code on the same node, outside any container. */
const NESTED_SHELL = /^((?:srun(?: -\S+| \d+)* )?[\w/]*\b(?:ba)?sh(?: -\w+)* -\w*c (["']))((?:(?!\2)[^])*)\2$/
const SHELL = /^(?!#!)|^#!.*\b(ba|da|z|k|t?c)?sh\b/
const CONDA = String.raw`(?:\S*/)?(?:conda|mamba|micromamba)`
const CONDA_ACTIVATION = new RegExp(String.raw`^(?:${CONDA}|source|\.) activate(?: -\S+)*(?: (?<name>.+))?$`)
const CONDA_RUN = new RegExp(
  String.raw`^((?:(?:srun|mpirun|time|exec|env) [^"']*?)?)(?<!\S)${CONDA} run(?: --[\w-]+)*? (?:-[np]|--name|--prefix)[ =](?<name>\S+)(?: --[\w-]*)*`,
)
const SOURCED_ACTIVATION = /^(?:source|\.) (?:(.+)\/)?bin\/activate(?:\.csh)?(?: (.+))?$/
/** Commands that set conda up or leave an environment, and would fail on a node. */
const SETUP = new RegExp(
  String.raw`^((source|\.) .*/(conda|mamba|micromamba)\.c?sh|eval .*(conda|mamba) shell[. ].*|${CONDA} init\b.*|((${CONDA}|source|\.) )?deactivate)$`,
)
const MODULE_LOAD = /^(module (load|add)|ml( load)?)(?= |$)/
const PYTHON_MODULE =
  /(?<!\s)\s+([\w-]+\/)*((ana|mini)?conda|miniforge|(micro)?mamba(forge)?|python)\d*(\/\S*)?(?=\s|$)/gi
const CREATION = new RegExp(String.raw`^(\S+ -m (venv|virtualenv)|virtualenv|uv (venv|sync)|${CONDA} (env )?create)\b`)

interface Command {
  readonly text: string
  readonly index: number
  /** The text without quotes, with single spaces, and with the variables that are known. */
  readonly words: string
  /** The environment that it activates, as a value of `env-from`. */
  readonly activates: string | undefined
}

export interface ActivatedScript {
  readonly text: string
  /** The environment that the script activates, as a value of `env-from`. */
  readonly activates?: string
  /** Where it activates an environment that the job does not bring. */
  readonly unsentAt?: Origin
}

/**
 * Handles a shell script that activates a venv or conda environment. With `env-from`, the node has already activated
 * its own, so those commands are replaced.
 */
export function adaptActivation(
  text: string,
  envFrom: string | undefined,
  draft: Draft,
  invocation: Invocation,
): ActivatedScript {
  if (invocation.directory === undefined || !SHELL.test(text) || !/activate|(conda|mamba) run/.test(text))
    return { text }
  const commands = commandsOf(text, invocation)
  const activations = commands.filter(({ activates }) => activates !== undefined)
  // Scripts enter conda's base environment only to get the `conda` command.
  const specific = activations.filter(({ activates = '' }) => !/^conda:base$|^venv:.*(conda|forge)\d?$/.test(activates))
  const first = specific[0] ?? activations[0]
  if (first?.activates === undefined) return { text }
  const { activates } = first
  const isCaptured = envFrom !== undefined && isInstalledEnvironment(envFrom)
  if (!isCaptured && commands.some(({ words }) => CREATION.test(words))) return { text, activates }
  const origin = originOf(first, text)
  if (envFrom === undefined) return { text, activates, unsentAt: origin }
  const path = /^\w+:(\/.*)/.exec(activates)?.[1]
  const ownRoots = [invocation.directory, invocation.env?.['HOME']]
  // An environment that the site provides is used in addition to one from a file.
  if (!isCaptured && path && !ownRoots.some((root) => path.startsWith(`${root}/`))) return { text, activates }
  const other = specific.find((command) => command.activates !== activates)
  if (other && !isCaptured) return { text, activates }
  if (other)
    throw draft.fault(originOf(other, text), `a job has one environment, and line ${origin.line} activates another`, {
      hint: 'split the script into jobs, and chain them with --dependency',
    })
  if (envFrom === ACTIVE_ENVIRONMENT && /[$`]/.test(activates))
    throw draft.fault(origin, 'cannot tell which environment this is before the script runs', {
      hint: 'name it with --env-from venv:PATH or --env-from conda:NAME',
    })
  draft.inform(`the job's environment replaces the one on line ${origin.line}, and any conda and Python modules`)
  return { text: withoutActivation(text, commands), activates }
}

/** Says what to add if a script activates an environment that the job does not bring. */
export function noteActivation(draft: Draft, { unsentAt }: ActivatedScript): void {
  const remedy = 'to bring yours, add --env-from active or the line `#ROOST env-from: active`'
  if (unsentAt) draft.note(unsentAt, `the node may lack this environment; ${remedy}`)
}

function withoutActivation(script: string, commands: readonly Command[]): string {
  const mayChangePath = /\bPATH=|\b(module|ml) /.test(script) && !/^#!.*csh/.test(script)
  const replace = ({ text, words, activates }: Command): string => {
    if (CONDA_RUN.test(text)) return text.replace(CONDA_RUN, '$1env')
    if (activates !== undefined && mayChangePath) return 'PATH=$ROOST_ENV/bin:$PATH'
    if (activates !== undefined || SETUP.test(words)) return 'true'
    if (!MODULE_LOAD.test(words)) return text
    const rest = text.replaceAll(PYTHON_MODULE, '')
    return rest.replace(MODULE_LOAD, '') === '' ? 'true' : rest
  }
  let [adapted, end] = ['', 0]
  for (const command of commands) {
    adapted += script.slice(end, command.index) + replace(command)
    end = command.index + command.text.length
  }
  return adapted + script.slice(end)
}

/** Splits a script into commands, following its assignments and changes of directory. */
function commandsOf(script: string, { directory = '/', env }: Invocation): Command[] {
  const places = ['PWD', 'SLURM_SUBMIT_DIR', 'PBS_O_WORKDIR', 'SGE_O_WORKDIR', 'LS_SUBCWD', 'ROOST_FOLDER']
  const variables = new Map([...Object.entries(env ?? {}), ...places.map((name) => [name, directory] as const)])
  let expandedChars = 0
  const valueOf = (name: string): string | undefined => {
    const value = variables.get(name)
    expandedChars += value?.length ?? 0
    return expandedChars > EXPANDED_CHARS_MAX ? `$${name}` : value
  }
  const absolute = (path: string): string => posix.resolve('/', valueOf('PWD') ?? directory, path)
  return splitCommands(script).map(({ text, index }) => {
    const words = text
      .slice(0, COMMAND_CHARS_MAX)
      .replaceAll(/(\s|\\\n)+/g, ' ')
      .replaceAll(/(?<=[ =])~(?=\/|$)/g, '${HOME}')
      .replaceAll('$(pwd)', '${PWD}')
      .replaceAll(
        /\$(?:(\w+)|\{([A-Za-z_]\w*)(?::-([^}]*))?\})/g,
        (whole, bare, braced, fallback) => valueOf(bare ?? braced) ?? fallback ?? whole,
      )
      .replaceAll(/["'\\]/g, '')
    const [, name, value = ''] = /^(?:export )?(\w+)=(.{0,4096})$/.exec(words) ?? []
    if (name !== undefined) variables.set(name, value)
    if (words.startsWith('cd ')) variables.set('PWD', absolute(words.slice(3)))
    const conda = CONDA_ACTIVATION.exec(words) ?? (CONDA_RUN.test(text) ? CONDA_RUN.exec(words) : null)
    const sourced = SOURCED_ACTIVATION.exec(words)
    const target = conda ? (conda.groups?.['name'] ?? 'base') : sourced?.[2]
    const venv = sourced ? `venv:${absolute(sourced[1] ?? '.')}` : undefined
    const activates = target === undefined ? venv : `conda:${target.includes('/') ? absolute(target) : target}`
    return { text, index, words, activates }
  })
}

/** Returns a script's simple commands with their positions, including those in the argument of `bash -c`. */
function splitCommands(code: string, offset = 0): Pick<Command, 'text' | 'index'>[] {
  return [...matchCommands(code)].flatMap(({ 0: matched, index }) => {
    const text = matched.trimEnd()
    const [, start, , inner = ''] = NESTED_SHELL.exec(text) ?? []
    return start ? splitCommands(inner, offset + index + start.length) : { text, index: offset + index }
  })
}

/** Yields the matches of `COMMAND`, and skips here-documents. A `<<` whose delimiter never follows is not one. */
function* matchCommands(code: string): Generator<RegExpExecArray, void, void> {
  const [commands, words] = [new RegExp(COMMAND), /\n\t*(\w+)$/gm]
  const lastLines = new Map(Array.from(code.matchAll(words), ({ 1: word, index }) => [word, index]))
  for (let match = commands.exec(code); match; match = commands.exec(code)) {
    const [, delimiter] = match
    if (delimiter === undefined) yield match
    else if ((lastLines.get(delimiter) ?? 0) > match.index) {
      words.lastIndex = commands.lastIndex
      let end = words.exec(code)
      while (end && end[1] !== delimiter) end = words.exec(code)
      if (end) commands.lastIndex = words.lastIndex
    }
  }
}

function originOf({ text, index }: Command, script: string): Origin {
  const before = script.slice(0, index).split('\n')
  return { line: before.length, column: before.at(-1)!.length + 1, name: text.split(/\s+/, 2).join(' ') }
}
