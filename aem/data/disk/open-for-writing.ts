import { constants, lstatSync, readdirSync, readlinkSync } from 'node:fs'

/** Lists the paths that this machine's visible processes have open for writing. It finds none without `/proc`. */
export function allWrittenPaths(): string[] {
  return unlessClosed(() => readdirSync('/proc')).flatMap((name) => (/^\d+$/.test(name) ? writtenBy(Number(name)) : []))
}

/** Lists the paths that a process has open for writing. It follows no link, which could lead into a stalled mount. */
export function writtenBy(pid: number): string[] {
  const directory = `/proc/${pid}/fd`
  return unlessClosed(() => readdirSync(directory)).flatMap((fd) => {
    const link = `${directory}/${fd}`
    return unlessClosed(() => (lstatSync(link).mode & constants.S_IWUSR ? [readlinkSync(link)] : []))
  })
}

function unlessClosed(list: () => string[]): string[] {
  try {
    return list()
  } catch {
    return []
  }
}
