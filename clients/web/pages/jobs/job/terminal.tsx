import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { Job } from '../../../../../aem/service/index.ts'
import { Button, Card, IconButton, Notice, Select } from '../../../ui/index.ts'
import type { Roster } from '../../../lib/index.ts'
import { runShell } from './shell-session.ts'

/** Each terminal holds one of the six connections that all tabs share. With none left, the console would hang. */
const TERMINALS_COUNT_MAX = 4

interface Props {
  readonly job: Job
  readonly names: Roster
  readonly onClose: () => void
}

/** Shows a shell inside a running unit. The shell ends when this component or the page goes away. */
export function JobTerminal({ job, names, onClose }: Props): JSX.Element {
  const running = job.units.filter(({ state }) => state === 'running')
  // A new object starts a new shell, even in the same unit.
  const [target, setTarget] = useState({ unit: running[0]?.index ?? 0 })
  const [ending, setEnding] = useState<string>()
  const screen = useRef<HTMLDivElement>(null)
  const opener = useRef(document.activeElement as HTMLElement | null)
  useEffect(() => {
    const closing = new AbortController()
    const { signal } = closing
    const leave = (): void => {
      setEnding('The shell was closed when you left the page.')
      closing.abort()
    }
    addEventListener('pagehide', leave, { signal })
    setEnding(undefined)
    void attach(screen.current!, `/aem/jobs/${job.id}/units/${target.unit}`, signal)
      .then(
        (status) => `The shell exited with status ${status}.`,
        (error: Error) => `The terminal is closed: ${error.message}.`,
      )
      .then((text) => signal.aborted || setEnding(text))
    return () => closing.abort()
  }, [job.id, target])
  const close = (): void => {
    opener.current?.focus()
    onClose()
  }
  const actions = (
    <>
      {job.units.length > 1 && running.length > 0 && (
        <Select
          label="Terminal unit"
          hideLabel
          value={String(target.unit)}
          onChange={(unit) => setTarget({ unit: Number(unit) })}
          options={running.map(({ index, node = '' }) => ({
            value: String(index),
            label: `Unit ${index} on ${names.node(node)}`,
          }))}
        />
      )}
      <IconButton icon="close" label="Close terminal" onClick={close} />
    </>
  )
  const node = job.units[target.unit]?.node
  const reconnect = running.length > 0 && (
    <Button small onClick={() => setTarget({ ...target })}>
      Reconnect
    </Button>
  )
  return (
    <Card
      title={node ? `Terminal on ${names.node(node)}` : 'Terminal'}
      description="Press Shift+Tab to move out of the terminal."
      actions={actions}
    >
      <div class="stack">
        {ending && (
          <Notice tone="info" action={reconnect}>
            {ending}
          </Notice>
        )}
        <div class="jobs-terminal" ref={screen} />
      </div>
    </Card>
  )
}

async function attach(element: HTMLElement, unitPath: string, signal: AbortSignal): Promise<number> {
  const { openTerminal } = await import('../../../terminal/index.ts')
  signal.throwIfAborted()
  const terminal = openTerminal(element)
  signal.addEventListener('abort', () => terminal.dispose())
  let isLive = true
  // Escape and Tab belong to the shell, so the browser gets Shift+Tab.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => isLive && !(key === 'Tab' && shiftKey))
  terminal.focus()
  return withConnection(() => runShell(terminal, unitPath, signal)).finally(() => (isLive = false))
}

async function withConnection(run: () => Promise<number>): Promise<number> {
  for (let slot = 0; slot < TERMINALS_COUNT_MAX; slot++) {
    const status = await navigator.locks.request(`terminal-${slot}`, { ifAvailable: true }, (lock) => lock && run())
    if (status !== null) return status
  }
  throw new Error(`${TERMINALS_COUNT_MAX} others are open in this browser; close one of them first`)
}
