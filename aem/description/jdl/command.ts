import { posix } from 'node:path'
import type { Draft } from '../draft.ts'
import { isRelative, type Locations } from '../locations.ts'
import { prepareStreams, patternOf, quote, redirections, shellWord, type Streams, type Template } from '../shell.ts'
import { fileNameOf, hasScheme } from '../uri.ts'
import type { JobAd } from './job-ad.ts'
import type { Parameters } from './parameters.ts'

interface Context {
  readonly draft: Draft
  readonly parameters: Parameters
}

interface CommandContext extends Context {
  /** A command prefix such as `mpirun -np 4`, if the program needs one. */
  readonly launcher: string | undefined
  readonly locations: Locations
}

/**
 * Builds the job's shell command. As in gLite's wrapper, arguments are split and variables are expanded at run time.
 */
export function readCommand(ad: JobAd, { draft, parameters, launcher, locations }: CommandContext): string {
  const executable = ad.text('Executable')
  if (executable === undefined || executable.trim() === '')
    throw draft.fault(
      ad.origin('Executable'),
      'this attribute is required; name a program on the nodes or in the InputSandbox',
    )
  const { staged, moves } = stageInputs(ad, { draft, parameters }, locations)
  const program = expandingWord(staged.includes(executable) ? `./${executable}` : executable, parameters)
  const words = readArguments(ad, { draft, parameters })
  const command = [launcher, program, words].filter(Boolean).join(' ')
  const streams = readStreams(ad, parameters)
  const [before, after] = [hook(ad, 'Prologue', staged), hook(ad, 'Epilogue', staged)]
  const directories = prepareStreams(streams)
  return [
    ...parameters.before,
    ...moves,
    ...readEnvironment(ad, { draft, parameters }),
    ...(before ? [`${before} || exit`] : []),
    ...(after
      ? [`${directories}${command}${redirections(streams)}`, 'status=$?', after, 'exit $status']
      : [`${directories}exec ${command}${redirections(streams)}`]),
  ].join('\n')
}

/** Builds the prologue or epilogue command. Its program is resolved like the job's. */
function hook(ad: JobAd, name: 'Prologue' | 'Epilogue', staged: readonly string[]): string | undefined {
  const program = ad.text(name)
  const words = ad.text(`${name}Arguments`)
  if (program === undefined) return undefined
  return `${quote(staged.includes(program) ? `./${program}` : program)}${words ? ` ${words}` : ''}`
}

/**
 * Stages the InputSandbox. JDL puts all files in the working directory, whatever their source paths. Returns their names
 * there, and the commands that move them.
 */
function stageInputs(
  ad: JobAd,
  { draft, parameters }: Context,
  locations: Locations,
): { staged: string[]; moves: string[] } {
  const origin = ad.origin('InputSandbox')
  const [files, names] = [readInputs(ad), ad.texts('InputSandboxDestFileName')]
  if (names.length > 0 && names.length !== files.length)
    throw draft.fault(ad.origin('InputSandboxDestFileName'), 'expected one name for each file in the InputSandbox')
  const moves: string[] = []
  const staged = files.map((file, index) => {
    const name = names[index] ?? fileNameOf(file)
    if (!isRelative(file)) {
      if (/^[^?]*\*/.test(file))
        throw draft.unsupported(origin, 'only a relative path can be a pattern', 'list each file')
      const allNames = parameters.all(name)
      const urls = parameters.all(file).map((one) => locations.resolve(one, origin))
      if (allNames.length !== urls.length) locations.fetch(allNames, urls, origin)
      else for (const [at, url] of urls.entries()) draft.fetch(allNames[at] ?? name, url, origin)
      return name
    }
    const path = posix.normalize(file)
    for (const one of parameters.all(path)) draft.append(['stage', 'in'], one, origin)
    const word = (text: string): string => shellWord(parameters.template(text))
    const pattern = path.split(/([*?]|\[[\w!-]+\])/).map((part, at) => (at % 2 === 1 ? part : word(part)))
    if (path !== name) moves.push(`mv ${pattern.join('')} ${names.length > 0 ? word(name) : '.'}`)
    return name
  })
  return { staged, moves }
}

/** Returns the input files, resolving relative names against `InputSandboxBaseURI` if it is set. */
function readInputs(ad: JobAd): readonly string[] {
  const base = ad.text('InputSandboxBaseURI')?.replace(/\/+$/, '')
  const files = ad.texts('InputSandbox').filter(Boolean)
  return base ? files.map((file) => (hasScheme(file) ? file : `${base}/${file}`)) : files
}

function readStreams(ad: JobAd, parameters: Parameters): Streams {
  const [input, output, error] = ['StdInput', 'StdOutput', 'StdError'].map((name) => ad.text(name) || undefined)
  const file = (text: string | undefined): Template | undefined =>
    text === undefined ? undefined : parameters.template(text)
  const isJoined = output !== undefined && output === error
  return { input: file(input), output: file(output), error: isJoined ? undefined : file(error), isJoined }
}

export function readOutputs(ad: JobAd, { draft, parameters }: Context): void {
  for (const file of ad.texts('OutputSandbox').filter(Boolean))
    draft.append(['stage', 'out'], patternOf(parameters.template(file)), ad.origin('OutputSandbox'))
}

/** Reads `NAME=VALUE` entries. Returns `export` commands for the values that must be expanded at run time. */
function readEnvironment(ad: JobAd, { draft, parameters }: Context): string[] {
  const made: string[] = []
  const origin = ad.origin('Environment')
  for (const text of ad.texts('Environment')) {
    const [, name, value] = /^\s*([A-Za-z_]\w*)\s*=([^]*)$/.exec(text) ?? []
    if (name === undefined) throw draft.fault(origin, `expected \`NAME=VALUE\`, got \`${text}\``)
    if (value!.includes('$') || parameters.isIn(text))
      made.push(`export ${expandingWord(`${name}=${value}`, parameters)}`)
    else draft.set(['env', name], value!, origin)
  }
  return made
}

/** Returns a shell word that expands environment variables and the job's parameter. */
function expandingWord(text: string, parameters: Parameters): string {
  return text
    .split(/(\$[A-Za-z]\w*|\$\{\w+\})/)
    .filter((part) => part !== '')
    .map((part) => (/^\$./.test(part) ? `"${part}"` : shellWord(parameters.template(part))))
    .join('')
}

/** Characters that would end the command if unquoted. gLite rejects them too. */
const ENDING = /[&|<>;()\n]/

function readArguments(ad: JobAd, { draft, parameters }: Context): string {
  const text = ad.text('Arguments')?.trim() ?? ''
  const origin = ad.origin('Arguments')
  let words = ''
  let quoted: string | undefined
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!
    if (parameters.isAt(text, at)) {
      words += parameters.inShell(quoted === "'")
      at += '_PARAM_'.length - 1
      continue
    }
    words += character
    if (character === '\\' && quoted !== "'") {
      if (at + 1 === text.length) throw draft.fault(origin, 'unexpected `\\` at the end')
      words += text[++at]
    } else if (quoted !== undefined) quoted = character === quoted ? undefined : quoted
    else if (character === '"' || character === "'") quoted = character
    else if (ENDING.test(character)) throw draft.fault(origin, `\`${character}\` must be quoted`)
  }
  if (quoted !== undefined) throw draft.fault(origin, 'unterminated quote')
  return words
}
