import type { JSX } from 'preact'

const circle = (x: number, y: number, r: number): string =>
  `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`

const box = (x: number, y: number, width: number, height: number): string =>
  `M${x + 1} ${y}h${width - 2}q1 0 1 1v${height - 2}q0 1-1 1h${2 - width}q-1 0-1-1v${2 - height}q0-1 1-1z`

/** Outlines on a 16 × 16 grid. */
const PATHS = {
  alert: 'M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01',
  'arrow-down': 'M8 3v10M4 9l4 4 4-4',
  'arrow-up': 'M8 13V3M4 7l4-4 4 4',
  bell: 'M2.5 11.5L4 9V6a4 4 0 0 1 8 0v3l1.5 2.5zM6.5 14h3',
  camera: `M1.5 5h3l1-2h5l1 2h3v8h-13z${circle(8, 8.7, 2.2)}`,
  chart: 'M2 2v12h12M5 10l2.5-3.5 2.5 2L13.5 4',
  check: 'M3 8.5L6.5 12 13 4.5',
  'chevron-down': 'M4 6l4 4 4-4',
  'chevron-right': 'M6 4l4 4-4 4',
  clock: `${circle(8, 8, 6.2)}M8 4.5V8l2.5 1.5`,
  close: 'M4 4l8 8M12 4l-8 8',
  copy: `${box(5.5, 5.5, 8.5, 8.5)}M3 10.5q-1 0-1-1V3q0-1 1-1h6.5q1 0 1 1`,
  database: 'M2.5 4a5.5 2.2 0 1 0 11 0a5.5 2.2 0 1 0-11 0v8a5.5 2.2 0 0 0 11 0V4M2.5 8a5.5 2.2 0 0 0 11 0',
  download: 'M8 2v8M5 7l3 3 3-3M2.5 11v2.5h11V11',
  edit: 'M2.5 13.5l.5-3L11 2.5 13.5 5l-8 8zM9.5 4L12 6.5',
  file: 'M3.5 1.5H9L12.5 5v9.5h-9zM9 1.5V5h3.5',
  folder: 'M1.5 4q0-1 1-1H6l1.5 2h6q1 0 1 1v6q0 1-1 1h-11q-1 0-1-1z',
  gpu: `M1.5 2.5v11M1.5 4h13v7.5h-13M5 11.5v2h5v-2M4.5 6.5V9${circle(10, 7.7, 1.7)}`,
  info: `${circle(8, 8, 6.2)}M8 7.5V11M8 5v.01`,
  jobs: `${box(2, 2, 12, 12)}M6.5 5.5l4 2.5-4 2.5z`,
  key: `${circle(5, 11, 2.8)}M7 9l6.5-6.5M11.5 4.5l2 2`,
  link: 'M6 10l4-4M7 4.5l1.5-1.5a3 3 0 0 1 4.5 4.5L11.5 9M9 11.5L7.5 13A3 3 0 0 1 3 8.5L4.5 7',
  'log-out': 'M6 2.5H2.5v11H6M6.5 8H14M11 5l3 3-3 3',
  machine: `${box(2, 2, 12, 5)}${box(2, 9, 12, 5)}M4.7 4.5h.01M4.7 11.5h.01`,
  moon: 'M6.5 2.2a6 6 0 1 0 7.3 7.3a5.3 5.3 0 0 1-7.3-7.3z',
  overview: box(2, 2, 5, 5) + box(9, 2, 5, 5) + box(2, 9, 5, 5) + box(9, 9, 5, 5),
  pause: 'M5.5 3v10M10.5 3v10',
  people: `${circle(6, 5, 2.5)}M1.5 13.5a4.6 4.6 0 0 1 9 0M11 2.7a2.5 2.5 0 0 1 0 4.6M12.3 10q1.9 1 2.2 3.5`,
  play: 'M4.5 2.8L13 8l-8.5 5.2z',
  plus: 'M8 3v10M3 8h10',
  refresh: 'M13.3 9.5a5.5 5.5 0 1 1-.3-3.8M13.5 2.2V6H9.7',
  screen: `${box(1.5, 2.5, 13, 8.5)}M8 11v3M5 14h6`,
  search: `${circle(7, 7, 4.5)}M10.5 10.5L14 14`,
  settings: `M2 4.5h6.5M12.5 4.5H14M2 11.5h1.5M7.5 11.5H14${circle(10.5, 4.5, 1.8)}${circle(5.5, 11.5, 1.8)}`,
  shield: 'M8 1.5l5.5 2V8q0 4.5-5.5 6.5Q2.5 12.5 2.5 8V3.5z',
  stop: box(3.5, 3.5, 9, 9),
  sun: `${circle(8, 8, 2.8)}M8 1v1.5M8 13.5V15M1 8h1.5M13.5 8H15M3 3l1 1M12 12l1 1M3 13l1-1M12 4l1-1`,
  table: `${box(2, 2.5, 12, 11)}M2 6.5h12M6.5 6.5v7`,
  tag: 'M2 2h5.5L14 8.5 8.5 14 2 7.5zM5.2 5.2h.01',
  terminal: `${box(1.5, 2.5, 13, 11)}M4.5 6l2 2-2 2M8.5 10.5h3`,
  trash: 'M2.5 4h11M6 4V2h4v2M4 4l.5 10h7L12 4',
  undo: 'M5.5 3l-3 3 3 3M2.5 6h7.3a3.7 3.7 0 0 1 0 7.4H6',
  upload: 'M8 10V2M5 5l3-3 3 3M2.5 11v2.5h11V11',
} as const

export type IconName = keyof typeof PATHS

/** Draws an icon in the text's colour. Screen readers skip it, so it needs a label beside it. */
export function Icon({ name }: { readonly name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  )
}
