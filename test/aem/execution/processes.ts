import { readFileSync } from 'node:fs'

/** Returns a process's state from /proc, or undefined if it is gone or a zombie. */
export function stateOf(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
    const state = stat.slice(stat.lastIndexOf(')') + 2)[0]!
    return state === 'Z' || state === 'X' ? undefined : state
  } catch {
    return undefined
  }
}

export async function until(condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + 20_000
  while (!condition()) {
    if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${condition}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}
