import type { JSX } from 'preact'
import type { Line } from './log-buffer.ts'
import { classesOf, PLAIN } from './text-style.ts'

/** Preact skips an element that is the same object as last time. */
const views = new WeakMap<Line, JSX.Element>()

export function viewOf(line: Line): JSX.Element {
  const view = views.get(line) ?? (
    <div key={line.id}>
      {line.spans.map(({ text, style }) => (style === PLAIN ? text : <span class={classesOf(style)}>{text}</span>))}
      {'\n'}
    </div>
  )
  views.set(line, view)
  return view
}
