import type { Host, PluginCheck } from '../../overlay/contract/index.ts'
import type { NameClash } from '../protocol/index.ts'

/** Describes the volumes that share a name, for `roost doctor`. */
export function checkNames({ trust }: Pick<Host, 'trust'>, clashes: readonly NameClash[]): PluginCheck[] {
  return clashes.map(({ name, volumes }) => {
    const named = volumes.map(({ name: derived, owner }) => `${derived} of ${trust.members?.get(owner)?.name ?? owner}`)
    return {
      name: `volume ${name}`,
      state: 'warning',
      detail: `${volumes.length} volumes have the same name: ${named.join(', ')}; ${name} means the first`,
      hint: `copy one to a new volume with \`roost fs cp -a\`, and remove it, as in \`roost fs rm-volume ${volumes.at(-1)?.name}\``,
    }
  })
}

/** Summarizes them for `roost status`. */
export function nameWarnings(clashes: readonly NameClash[]): string[] {
  return clashes.map(({ name }) => `several volumes have the same name, ${name}; see \`roost doctor\``)
}
