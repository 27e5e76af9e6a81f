import { execFileSync, spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'

export function hasPrograms(...names: string[]): boolean {
  return names.every((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status === 0)
}

/** Runs a bash script in a directory and returns its output. */
export function shell(directory: string, script: string): string {
  return execFileSync('bash', ['-ec', script], { cwd: directory, encoding: 'utf8', stdio: 'pipe' })
}

/** Describes all that a faithful copy keeps of each entry. Times after 2020 count as "now". */
export function describeTree(top: string): Record<string, string> {
  const [described, firstNames] = [new Map<string, string>(), new Map<bigint, string>()]
  const visit = (name: string): void => {
    const path = join(top, name)
    const stats = lstatSync(path, { bigint: true })
    const contents = stats.isFile() ? hash('md5', readFileSync(path)) : stats.isSymbolicLink() ? readlinkSync(path) : ''
    const time = stats.mtime.getFullYear() > 2020 ? 'now' : stats.mtimeMs
    const first = firstNames.get(stats.ino)
    described.set(name, first ? `same as ${first}` : `${stats.mode.toString(8)} ${time} ${contents}`)
    firstNames.set(stats.ino, first ?? name)
    if (stats.isDirectory()) for (const child of readdirSync(path).sort()) visit(join(name, child))
  }
  visit('.')
  return Object.fromEntries(described)
}

/** A script that fills the current directory with one of everything. */
export const VARIED_TREE = String.raw`
  long=$(printf 'n%.0s' {1..120})
  mkdir -p sub/deep empty closed "$long"
  echo one > sub/one; ln sub/one hard; ln sub/one sub/deep/hard; : > nothing
  echo run > run.sh; chmod 750 run.sh; echo kept > closed/kept; chmod 444 closed/kept
  echo long > "$long/$long"; echo odd > $'grö ße\n=%'
  ln -s sub/one link; ln -s /missing dangling; ln -s "$long/$long" long-link
  truncate -s 3M hole; truncate -s 9M sparse
  for block in 0 300 310 320 330 340 1300; do echo data | dd of=sparse bs=4k seek=$block conv=notrunc status=none; done
  chmod 555 closed; chmod 1777 empty
  find . -exec touch -h -d '2001-02-03 04:05:06.789' {} +; touch -d 2011-01-01 sub run.sh
`
