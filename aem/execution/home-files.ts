import { lstatSync, opendirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { HOME_NAME } from './environment.ts'
import { noteInOutput, type Unit } from './unit.ts'

/** The caches, settings and histories that programs write to a home directory without being asked. */
const INCIDENTAL =
  /^\.(cache|config|nv|triton|conda|mamba|npm|ipython|jupyter|java|keras\/keras\.json|local\/(state|share\/jupyter)|\w*history|lesshst|viminfo|wget-hsts|bashrc|(bash_)?profile)$/
const NAMED_COUNT_MAX = 5
const VISITED_COUNT_MAX = 1_000

/** Names, once, the files that a finished unit has left in its temporary home directory. Returns whether it did. */
export function warnOfHomeFiles(unit: Unit): boolean {
  const { order, directory } = unit
  if (!order.folder?.here || !directory) return false
  try {
    const files = findFiles(join(directory.tmp, HOME_NAME))
    if (files.length === 0) return false
    writeFileSync(join(directory.path, 'home-noted'), '', { flag: 'wx' })
    const names = files.slice(0, NAMED_COUNT_MAX).map((path) => `~/${path.replaceAll(/\p{Cc}/gu, '?')}`)
    const more = files.length > names.length ? ' and more' : ''
    noteInOutput(unit, `warning: files left in HOME are not fetched: ${names.join(', ')}${more}`)
    noteInOutput(unit, `write results to the job's folder${unit.cache ? ', and downloads to ~/.cache' : ''}`)
    return true
  } catch {
    // The warning was given before a restart, or the unit has removed its home directory.
    return false
  }
}

/** Lists files, those in hidden directories last, without following links. */
function findFiles(home: string): string[] {
  const files: string[] = []
  const directories = lstatSync(home).isDirectory() ? [''] : []
  for (const parent of directories) {
    try {
      using entries = opendirSync(join(home, parent))
      for (let entry = entries.readSync(); entry; entry = entries.readSync()) {
        const path = join(parent, entry.name)
        if (files.length + directories.length > VISITED_COUNT_MAX) {
          files.push(path)
          break
        }
        if (!INCIDENTAL.test(path)) (entry.isDirectory() ? directories : files).push(path)
      }
    } catch {
      files.push(`${parent}/`)
    }
  }
  return files.toSorted((one, other) => Number(one.startsWith('.')) - Number(other.startsWith('.')))
}
