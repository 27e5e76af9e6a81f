import { expandHostList } from '../../../protocol/index.ts'
import { usageError } from '../../../slurm/index.ts'

/** Returns each task's command from a `--multi-prog` file. `%t` is the rank, and `%o` its position in the line's list. */
export function readMultiProg(text: string, tasksCount: number): string[][] {
  const commands = new Map<number, string[]>()
  const all = Array.from({ length: tasksCount }, (_, rank) => rank)
  const lines = text
    .replace(/^\xEF\xBB\xBF/, '')
    .replaceAll(/\\\r?\n/g, '')
    .split(/\r?\n/)
  for (const line of lines) {
    const [list, ...words] = line.match(/(?:'[^']*'|\\.|[^ \t])+/g) ?? []
    if (list === undefined || list.startsWith('#')) continue
    if (!/^(\*|\d+([,-]\d+)*)$/.test(list) || words.length === 0)
      throw usageError(`--multi-prog: expected ranks and a program, as in \`0-3 ./worker\`, but found: ${line}`)
    const ranks = list === '*' ? all.filter((rank) => !commands.has(rank)) : expandHostList(`[${list}]`).map(Number)
    for (const [position, rank] of ranks.entries()) {
      if (rank >= tasksCount) throw usageError(`--multi-prog: there is no task ${rank} among ${tasksCount} tasks`)
      if (commands.has(rank)) throw usageError(`--multi-prog: task ${rank} is listed twice`)
      const expand = (match: string, literal?: string, escaped?: string): string =>
        literal ?? escaped ?? String(match === '%t' ? rank : position)
      commands.set(
        rank,
        words.map((word) => word.replaceAll(/'([^']*)'|\\(.)|%[to]/g, expand)),
      )
    }
    if (list === '*') break
  }
  return all.map((rank) => {
    const command = commands.get(rank)
    if (!command) throw usageError(`--multi-prog: the file has no program for task ${rank}`)
    return command
  })
}
