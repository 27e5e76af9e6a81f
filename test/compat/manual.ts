import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** What a release's manual shows. `extract-manual.ts` writes it. */
export interface Manual {
  /** The arguments of each command line in a code block, as JSON. */
  readonly commands: readonly string[]
  /** The same for those in running text, which may lack arguments. */
  readonly mentions: readonly string[]
  readonly tutorial: readonly string[]
  /** The examples, and each other code block as `PAGE-NUMBER.LANGUAGE`. */
  readonly files: Readonly<Record<string, string>>
  /** The entries of the reference, each as `KIND NAME`. */
  readonly names: readonly string[]
}

export const MANUAL_FILE: string = join(import.meta.dirname, 'manual/0.4.json')

export function readManual(): Manual {
  return JSON.parse(readFileSync(MANUAL_FILE, 'utf8')) as Manual
}

/** Lists the commands, flags and error codes on their generated pages. */
export function generatedNames(cli: string, errors: string): string[] {
  const names = [...errors.matchAll(/^\| `([A-Z_]+)` \|/gm)].map(([, code]) => `error ${code}`)
  for (const [command, help] of sectionsOf(cli, /^###? (roost.*)/m)) {
    const flags = help.match(/(?<=^ {2}(-\w, )?)--?[a-z][\w-]*/gim) ?? []
    names.push(`command ${command}`, ...flags.map((flag) => `command ${command} ${flag}`))
  }
  return names
}

/** Lists an export and, if it is an interface or a class, its members. */
export function exportNames(specifier: string, name: string, declaration: string): string[] {
  const isStructure = /^(interface|class) /m.test(declaration)
  const members = declaration.match(/(?<=^ {2}(readonly |async |static |get )*)\w+(?=\??[:(<])/gm) ?? []
  return [`export ${specifier} ${name}`, ...(isStructure ? members : []).map((one) => `member ${name}.${one}`)]
}

/** Splits a page at headings, whose titles the pattern captures. */
export function sectionsOf(page: string, heading: RegExp): [title: string, text: string][] {
  const [, ...parts] = page.split(heading)
  return parts.flatMap((title, index) => (index % 2 === 0 ? [[title, parts[index + 1]!]] : []))
}
