import { versionIdOf } from '../service/index.ts'
import type { Build } from './messages.ts'

export interface RunningBuild {
  readonly version: string
  readonly commit?: string | undefined
  /** The daemon's entry script. */
  readonly entry: string
  readonly installedAtMs: number
}

/**
 * Returns whether a build that was offered at `offeredAtMs` is an upgrade. Builds of one version have no order, so such
 * an offer counts only on a machine whose own build was there before it.
 */
export function isUpgrade(build: Build, offeredAtMs: number, running: RunningBuild): boolean {
  const order = compareReleases(build.version, running.version)
  if (order !== 0) return order > 0
  const isSameCommit = build.commit !== undefined && build.commit === running.commit && !build.commit.endsWith('-dirty')
  const isInstalled = build.packages.some(({ sha256 }) => running.entry.includes(`/${versionIdOf(sha256)}/`))
  return !isSameCommit && !isInstalled && offeredAtMs > running.installedAtMs
}

/** Compares two versions by their three numbers. */
export function compareReleases(one: string, other: string): number {
  const numbersOf = (version: string): string => /^[\d.]*/.exec(version)?.[0] ?? ''
  return numbersOf(one).localeCompare(numbersOf(other), 'en', { numeric: true })
}
