import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { FileChange, SettingChange } from '../../../../../aem/service/index.ts'
import { formatBytes, formatCount } from '../../../lib/index.ts'
import { Badge, Button, Facts, type Tone } from '../../../ui/index.ts'

/** How many files are shown at first, and how many each click adds. */
const PAGE_COUNT = 100
/** Up to this many files have their lines unfolded. */
const OPEN_COUNT_MAX = 5

const CHANGES: Readonly<Record<FileChange['change'], readonly [string, Tone]>> = {
  added: ['added', 'success'],
  removed: ['removed', 'danger'],
  changed: ['changed', 'warning'],
  mode: ['mode changed', 'neutral'],
  unknown: ['may differ', 'neutral'],
}
const LINE_CLASSES: Readonly<Record<string, string>> = { '-': 'is-removed', '+': 'is-added', '@': 'muted' }

export function SettingChanges({ changes }: { readonly changes: readonly SettingChange[] }): JSX.Element {
  return (
    <Facts
      items={changes.map(({ name, from = '(none)', to = '(none)' }) => [
        name,
        <div class="jobs-patch">
          <div class="is-removed">- {from}</div>
          <div class="is-added">+ {to}</div>
        </div>,
      ])}
    />
  )
}

export function FileChanges({ changes }: { readonly changes: readonly FileChange[] }): JSX.Element {
  const [count, setCount] = useState(PAGE_COUNT)
  return (
    <ul class="jobs-changes">
      {changes.slice(0, count).map(({ name, change, fromBytes, toBytes, patch }) => {
        const [text, tone] = CHANGES[change]
        const sizes = new Set([fromBytes, toBytes].flatMap((bytes) => (bytes === undefined ? [] : formatBytes(bytes))))
        return (
          <li key={name}>
            <div class="row">
              <Badge tone={tone}>{text}</Badge>
              <span class="mono">{name}</span>
              <span class="small muted">{[...sizes].join(' → ')}</span>
            </div>
            {patch && <Patch text={patch} isOpen={changes.length <= OPEN_COUNT_MAX} />}
          </li>
        )
      })}
      {changes.length > count && (
        <li>
          <Button small onClick={() => setCount(count + PAGE_COUNT)}>
            Show more ({formatCount(changes.length - count)})
          </Button>
        </li>
      )}
    </ul>
  )
}

function Patch({ text, isOpen }: { readonly text: string; readonly isOpen: boolean }): JSX.Element {
  const [isShown, setShown] = useState(isOpen)
  return (
    <details open={isShown} onToggle={({ currentTarget }) => setShown(currentTarget.open)}>
      <summary class="small muted">Changed lines</summary>
      <div class="jobs-patch">
        {isShown &&
          text
            .trimEnd()
            .split('\n')
            .map((line) => <div class={LINE_CLASSES[line.charAt(0)]}>{line}</div>)}
      </div>
    </details>
  )
}
