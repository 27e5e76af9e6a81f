import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

/** The limit of MIT's library, which also ends a cycle. */
const DEPTH_MAX = 5
/** The names that `includedir` reads, according to krb5.conf(5). */
const INCLUDED_NAME = /^([\w-]+|[^.].*\.conf)$/

/** Reads a krb5.conf with the text of the files that it includes, which a container or an isolated unit may not see. */
export async function readKrb5Conf(file: string, depth = 0): Promise<string> {
  if (depth > DEPTH_MAX) throw new Error(`${file} is included more than ${DEPTH_MAX} levels deep`)
  const lines: string[] = []
  let section: string | undefined
  for (const line of (await readFile(file, 'utf8')).split('\n')) {
    const [, directive, path] = /^(include|includedir)\s+(.*\S)/.exec(line) ?? []
    if (path === undefined) {
      if (section === undefined ? line.startsWith('[') : /^\s*\[/.test(line)) section = line.trim()
      // Text before a file's first section is a comment. In the including file it would not be.
      if (section !== undefined) lines.push(line)
      continue
    }
    const files = directive === 'include' ? [path] : await includedFrom(path)
    for (const included of files) lines.push(await readKrb5Conf(included, depth + 1))
    if (section !== undefined) lines.push(section)
  }
  return `${lines.join('\n')}\n`
}

async function includedFrom(directory: string): Promise<string[]> {
  const names = (await readdir(directory)).filter((name) => INCLUDED_NAME.test(name))
  return names.sort().map((name) => join(directory, name))
}
