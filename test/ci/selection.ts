import { dirname, matchesGlob } from 'node:path'

/** The daemon tests that every run includes, whatever they cost. */
export const CORE = [
  'test/compat/**',
  'test/nemesis/*',
  'test/prerequisites.*',
  'test/same-as-local/**',
  'test/thresholds/**',
  'test/node/daemon/{cells,find,night,partition,no-master,rolling-upgrade}.*',
  'test/node/vo/no-master.*',
]

/** The tests that only `--all` includes. */
export const RELEASE_ONLY = [
  'test/arm64.*',
  'test/apt-upgrade.*',
  'test/docs/stock-linux.*',
  'test/examples/netboot-guest.*',
  'test/year/**',
]

/** The sources that tests cover, apart from the folder that they mirror. */
export const ALSO_COVERED: Readonly<Record<string, string>> = {
  '{test/package,test/docs/install}.*':
    '{package*.json,roost,plugin.ts,scripts/*.{sh,ts},scripts/{build,package}/**,{node/net/library,examples/plugin,test/package}/**}',
  'test/discovery-package.*':
    '{package*.json,scripts/bundle.ts,docs/reference/discovery.md,{scripts/build,examples/discovery,node/net,node/keys}/**}',
  'test/examples/*': 'examples/deploy/netboot/*',
  'test/aem/{isolation,mounts}/**': 'aem/{execution,service/isolation}/**',
  'test/aem/{data,service}/{folders,results,staging}/*': 'aem/{data,execution,service}/{folders,results,staging}/**',
  'test/aem/programs/**': '{examples/training/**,aem/execution/rendezvous.ts,aem/commands/{interactive,slurm}/*}',
  'test/aem/slurm/**': 'aem/{commands/slurm,description/script}/**',
  'test/aem/service/*': 'aem/protocol/**',
  'test/{client.*,clients/**}': '{client.ts,clients/**,node/api/**,aem/{client,commands/v1}/**}',
  'test/node/daemon/*': '{overlay,node/net,aem/protocol}/**',
  'test/node/vo/ldap.*': 'node/cli/commands/ldap/**',
  'test/xfs/{mount,s3,service}/*': 'xfs/protocol/**',
}

type SecondsOf = (file: string) => number

/**
 * Chooses the daemon tests that fit a budget of worker seconds: the core, then the tests of the changed paths, then the
 * rest. Within each class, short files come first.
 */
export function selectTests(
  files: readonly string[],
  changed: readonly string[],
  budgetSeconds: number,
  secondsOf: SecondsOf,
): string[] {
  const selected = files.filter((file) => matchesAny(file, CORE))
  const optional = files.filter((file) => !matchesAny(file, [...CORE, ...RELEASE_ONLY]))
  const affected = new Set(findAffected(optional, changed))
  optional.sort(
    (one, other) => Number(affected.has(other)) - Number(affected.has(one)) || secondsOf(one) - secondsOf(other),
  )
  let leftSeconds = selected.reduce((left, file) => left - secondsOf(file), budgetSeconds)
  for (const file of optional) {
    if (secondsOf(file) > leftSeconds) continue
    selected.push(file)
    leftSeconds -= secondsOf(file)
  }
  return selected
}

/** Returns the test files that have changed, or that cover a changed path. */
export function findAffected(files: readonly string[], changed: readonly string[]): string[] {
  const covering = Object.entries(ALSO_COVERED)
    .filter(([, sources]) => changed.some((path) => matchesGlob(path, sources)))
    .map(([tests]) => tests)
  return files.filter((file) => {
    const mirrored = `${dirname(file).slice('test/'.length)}/`
    return matchesAny(file, covering) || changed.some((path) => path === file || path.startsWith(mirrored))
  })
}

/** Splits files into parts of about equal duration. */
export function splitTests(files: readonly string[], partsCount: number, secondsOf: SecondsOf): string[][] {
  const parts = Array.from({ length: partsCount }, () => ({ files: [] as string[], seconds: 0 }))
  for (const file of files.toSorted((one, other) => secondsOf(other) - secondsOf(one))) {
    const shortest = parts.reduce((best, part) => (part.seconds < best.seconds ? part : best))
    shortest.files.push(file)
    shortest.seconds += secondsOf(file)
  }
  return parts.map((part) => part.files)
}

function matchesAny(file: string, globs: readonly string[]): boolean {
  return globs.some((glob) => matchesGlob(file, glob))
}
