import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { asApiError, refreshAll, Store, useStore } from '../lib/index.ts'
import { Icon } from './icon.tsx'
import type { Tone } from './types.ts'

interface ToastAction {
  readonly label: string
  readonly run: () => Promise<void>
}

interface Toast {
  readonly text: string
  readonly tone: Tone
  readonly action: ToastAction | undefined
}

/** A new toast beyond this number replaces the oldest. */
const TOASTS_MAX = 3
const SHOWN_MS = 6_000
/** Leaves time to notice a mistake, and to reach the button by keyboard. */
const SHOWN_WITH_ACTION_MS = 30_000

const toasts = new Store<readonly Toast[]>([])

/** Reports the outcome of an action. A failure stays until it is dismissed. */
export function toast(text: string, tone: Tone = 'success', action?: ToastAction): void {
  const added = { text, tone, action }
  toasts.set([...toasts.value.filter((shown) => shown.text !== text), added].slice(-TOASTS_MAX))
  if (tone !== 'danger') setTimeout(() => dismiss(added), action ? SHOWN_WITH_ACTION_MS : SHOWN_MS)
}

export function toastError(thrown: unknown): void {
  const { message, hint } = asApiError(thrown)
  toast(hint ? `${message}\n${hint}` : message, 'danger')
}

function dismiss(gone: Toast): void {
  toasts.set(toasts.value.filter((shown) => shown !== gone))
}

function act(item: Toast): void {
  dismiss(item)
  void item.action?.run().catch(toastError).finally(refreshAll)
}

export function Toasts(): JSX.Element {
  const shown = useStore(toasts)
  const element = useRef<HTMLDivElement>(null)
  // Only the top layer is above a modal dialog, and within it the element that was shown last.
  useLayoutEffect(() => {
    if (document.querySelector('dialog[open]')) element.current?.togglePopover(false)
    element.current?.togglePopover(true)
  }, [shown])
  return (
    <div class="toasts" popover="manual" aria-live="polite" ref={element}>
      {shown.map((item) => (
        <div key={item.text} class={`toast tone-${item.tone}`}>
          <Icon name={item.tone === 'success' ? 'check' : item.tone === 'danger' ? 'alert' : 'info'} />
          <p>{item.text}</p>
          {item.action && (
            <button type="button" class="button is-small" onClick={() => act(item)}>
              {item.action.label}
            </button>
          )}
          <button
            type="button"
            class="button is-ghost is-small is-square"
            aria-label="Dismiss"
            onClick={() => dismiss(item)}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  )
}
