import type { JSX } from 'preact'
import { Icon } from '../../ui/index.ts'
import type { Entry } from './listing.ts'
import { displayName, joinPath, namesOf, type Location } from './paths.ts'

/** Shows the name of a file, folder or link in a table. */
export function EntryName({ name, type }: Pick<Entry, 'name' | 'type'>): JSX.Element {
  return (
    <span class={`files-name files-${type}`} title={displayName(name)}>
      <Icon name={type === 'directory' ? 'folder' : type} />
      <span class="truncate">{displayName(name)}</span>
    </span>
  )
}

/** Shows a folder's path, with a link for each level. */
export function PathLinks({
  volume,
  path,
  hrefOf,
}: Location & { readonly hrefOf: (path: string) => string }): JSX.Element {
  const names = namesOf(path)
  return (
    <nav class="files-path" aria-label="Folder">
      {[volume, ...names].map((name, depth) => (
        <span key={depth}>
          <a
            href={hrefOf(joinPath(...names.slice(0, depth)))}
            aria-current={depth === names.length ? 'location' : undefined}
          >
            {displayName(name)}
          </a>
        </span>
      ))}
    </nav>
  )
}
