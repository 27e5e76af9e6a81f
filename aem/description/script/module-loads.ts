import { bashSyntaxIn, SH_OR_BASH } from '../../../lib/common/shell/index.ts'
import { isModuleName } from '../../protocol/index.ts'

/** The subcommands of `module`. `ml` takes any other first word as a module to load. */
const SUBCOMMANDS: ReadonlySet<string> = new Set(
  `add av avail category del describe disable display help is-avail is-loaded key keyword li list load load-any mcc ov
  overview purge r refresh reload reset restore rm s save savelist show sl spider sw swap switch try-add try-load unload
  unuse update use whatis`.split(/\s+/),
)

/**
 * Returns the modules that a shell script is certain to load from the node's own module path. It leaves out names with
 * variables, loads in an `if` or `case` or next to `||`, and all loads after the script has changed the path.
 */
export function modulesLoadedBy(script: string): string[] {
  const names = new Set<string>()
  let depth = 0
  for (const line of codeLines(script))
    for (const command of line.split(/;|&&|\|\|/)) {
      const words = wordsOf(command)
      const [program, verb] = words
      const isModule = program === 'module' || program === 'ml'
      if ((isModule && verb === 'use') || /\bMODULEPATH=/.test(command)) return [...names]
      if (program === 'if' || program === 'case') depth++
      else if (program === 'fi' || program === 'esac') depth = Math.max(0, depth - 1)
      else if (isModule && depth === 0 && !isOptional(line))
        for (const name of loadedBy(words)) names.add(name.replace(/\/(default|latest)?$/, ''))
    }
  return [...names].filter(isModuleName)
}

/**
 * Returns a command prefix that runs a `#!/bin/sh` script with bash if it has bash syntax or uses `module`. On clusters,
 * sh is usually bash and inherits that function, which no other sh can. A wrapped command line always gets bash.
 */
export function scriptShellOf(script: string, isWrapped: boolean): string {
  const [line, flags = ''] = /^#! ?(?:\/usr)?\/bin\/(?:env +)?sh( +-[a-z]+)? *$/m.exec(script) ?? []
  if (line === undefined || !script.startsWith(line)) return ''
  const hasBashSyntax = bashSyntaxIn(script).length > 0
  if (isWrapped) return hasBashSyntax ? 'bash ' : `${SH_OR_BASH} `
  const usesModule = [...codeLines(script)].some((code) => /(^|[\s;&|(])(module|ml) /.test(code))
  return hasBashSyntax || usesModule ? `${SH_OR_BASH}${flags} ` : ''
}

/** Checks whether a line has a fallback for a failed load, or loads only after a test. */
function isOptional(line: string): boolean {
  const hasFallback = line.includes('||') && !/\bexit\b/.test(line)
  return hasFallback || /^(\[|test |command |type |which |hash |module is-)/.test(line.trim())
}

function loadedBy([program, verb = '', ...names]: readonly string[]): readonly string[] {
  if (verb === 'load' || verb === 'add') return names
  if (verb === 'swap' || verb === 'switch' || verb === 'sw') return names.slice(-1)
  return program === 'ml' && !SUBCOMMANDS.has(verb) ? [verb, ...names] : []
}

/** Returns the words of a command, without quotes, options, redirections and leading keywords. */
function wordsOf(command: string): string[] {
  const plain = command.replace(/\$\(.*|`.*/, '$').replace(/(\s\d)?[<>|&].*/, '')
  const words = plain.split(/\s+/).map((word) => word.replaceAll(/["']/g, ''))
  return words.filter((word) => !/^(-.*|then|else|do|\{|)$/.test(word))
}

/** Yields the logical lines of a script, without comments and here-documents. */
function* codeLines(script: string): Generator<string> {
  let delimiter: string | undefined
  let continued = ''
  for (const raw of script.split(/\r?\n/)) {
    if (delimiter !== undefined) {
      if (raw.trim() === delimiter) delimiter = undefined
      continue
    }
    const line = continued + raw.replace(/(^|\s)#.*/, '')
    continued = line.endsWith('\\') ? line.slice(0, -1) : ''
    if (continued !== '') continue
    delimiter = /(?<!<)<<-? ?['"\\]?([A-Za-z_]\w*)/.exec(line)?.[1]
    yield line
  }
}
