import { RoostError } from '../../../overlay/index.ts'

/** The most names that one host list may expand to. */
const HOSTS_COUNT_MAX = 65_536
const RANGES_PER_NAME_MAX = 8

/** Expands a host list in Slurm's notation, such as `a,n[01-03,7]`. Throws `USAGE` if it is invalid. */
export function expandHostList(list: string): string[] {
  const invalid = new RoostError(
    'USAGE',
    `invalid host list: ${list}; expected up to ${HOSTS_COUNT_MAX} names, such as \`a,b\` or \`node[01-04,7]\``,
  )
  const hosts: string[] = []
  const expand = (name: string, depth: number): void => {
    const [, before, ranges, after] = /^([^[\]]*)\[([\d\s,-]+)\](.*)$/.exec(name) ?? []
    if (depth > RANGES_PER_NAME_MAX) throw invalid
    if (ranges === undefined && (/[[\]]/.test(name) || hosts.push(name) > HOSTS_COUNT_MAX)) throw invalid
    for (const range of ranges?.split(',') ?? []) {
      const [, first, last = first] = /^(\d{1,9})(?:-(\d{1,9}))?$/.exec(range.trim()) ?? []
      if (first === undefined || Number(last) < Number(first)) throw invalid
      for (let number = Number(first); number <= Number(last); number++)
        expand(`${before}${String(number).padStart(first.length, '0')}${after}`, depth + 1)
    }
  }
  for (const name of list.match(/(?:\[[\d\s,-]*\]|[^\s,]){1,255}/g) ?? []) expand(name, 0)
  return hosts
}
