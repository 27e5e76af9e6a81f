// Prints the daemon test files that `.ci/run` runs, and names those that it leaves out. With the argument K/N, prints
// part K of all files instead.
import { execFileSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { DAEMON_FILE, DAEMON_WORKERS_COUNT, secondsOf } from './durations.ts'
import { findAffected, selectTests, splitTests } from './selection.ts'

/** The installation and the other tiers leave 20 of 40 minutes. The difference allows for a busy host. */
const BUDGET_SECONDS = DAEMON_WORKERS_COUNT * 13 * 60
const DAY_SECONDS = 86_400

const files = globSync('test/**/*.test.ts')
  .filter((file) => DAEMON_FILE.test(file))
  .sort()
const [part, partsCount] = process.argv[2]?.split('/').map(Number) ?? []
console.log((part && partsCount ? splitTests(files, partsCount, secondsOf)[part - 1]! : selectByChange()).join('\n'))

function selectByChange(): string[] {
  const changed = listChangedPaths()
  const selected = selectTests(files, changed, BUDGET_SECONDS, secondsOf)
  const omitted = files.filter((file) => !selected.includes(file))
  const affected = findAffected(omitted, changed)
  console.error(`leaving out ${omitted.length} of ${files.length} daemon test files; \`.ci/run --all\` runs them`)
  for (const file of omitted) console.error(`  ${file}${affected.includes(file) ? ' (covers a changed path)' : ''}`)
  return selected
}

/** Lists the changes since `ROOST_CI_BASE`. A fresh clone has no base, so the default is a day before the last commit. */
function listChangedPaths(): string[] {
  const git = (...args: string[]): string => execFileSync('git', args, { encoding: 'utf8' }).trim()
  const dayBefore = Number(git('log', '-1', '--format=%ct')) - DAY_SECONDS
  const base = process.env['ROOST_CI_BASE'] || git('rev-list', '-1', `--min-age=${dayBefore}`, 'HEAD')
  return (base ? git('diff', '--name-only', '--no-renames', base, '--') : git('ls-files')).split('\n')
}
