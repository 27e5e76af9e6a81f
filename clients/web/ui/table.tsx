// A table that renders only the rows near the view. The arrow keys, Page Up, Page Down, Home and End move between
// rows, and Enter opens one.
import type { JSX } from 'preact'
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { isPhone, navigate, useParam, useStore } from '../lib/index.ts'
import { Icon } from './icon.tsx'
import { Facts } from './layout.tsx'
import { Empty } from './states.tsx'
import { renderedRange, ROW_PX, sortRows, type SortValue } from './table-rows.ts'
import { classes, type Children } from './types.ts'

export interface Column<R> {
  readonly id: string
  /** An empty header marks a column of actions. */
  readonly header: string
  readonly cell: (row: R) => Children
  readonly sort?: ((row: R) => SortValue) | undefined
  /** A fixed width in pixels. The other columns share the remaining space in proportion to `grow`. */
  readonly width?: number | undefined
  readonly grow?: number | undefined
  readonly minWidth?: number | undefined
  readonly align?: 'right' | undefined
  /** Hides the column on a phone. */
  readonly optional?: boolean | undefined
}

interface TableProps<R> {
  readonly label: string
  readonly rows: readonly R[]
  readonly columns: readonly Column<R>[]
  readonly rowKey: (row: R) => string
  /** Makes the first cell a link, and the whole row clickable. */
  readonly rowHref?: ((row: R) => string | undefined) | undefined
  /** A column's id, with a leading `-` for descending order. */
  readonly defaultSort?: string | undefined
  /** The URL parameter that holds the order. Tables on the same page need different ones. */
  readonly sortParam?: string | undefined
  readonly empty?: Children
  /** On a phone, shows each row as a block with all its cells in full. For rows of text that have no page of their own. */
  readonly stacks?: boolean | undefined
  readonly selected?: ReadonlySet<string> | undefined
  readonly onSelect?: ((keys: Set<string>) => void) | undefined
}

const COLUMN_MIN_PX = 110
const CHECKBOX_PX = 36
const CONTROLS = 'a[href], button:enabled, input:enabled, select:enabled'

export function Table<R>(props: TableProps<R>): JSX.Element {
  const isNarrow = useStore(isPhone)
  if (props.rows.length === 0) return <div class="table">{props.empty ?? <Empty title="Nothing to show" />}</div>
  return props.stacks && isNarrow ? <StackedTable {...props} /> : <FilledTable {...props} />
}

function StackedTable<R>({ label, rows, rowKey, columns: [first, ...others] }: TableProps<R>): JSX.Element {
  return (
    <ul class="table-stack" aria-label={label}>
      {rows.map((row) => (
        <li key={rowKey(row)}>
          <div class="table-link">{first?.cell(row)}</div>
          <Facts items={others.map(({ header, cell }) => header && [header, cell(row)])} />
          {others.map(({ header, cell }) => !header && cell(row))}
        </li>
      ))}
    </ul>
  )
}

function FilledTable<R>(props: TableProps<R>): JSX.Element {
  const { rowKey, selected, onSelect } = props
  const [order, setOrder] = useParam(props.sortParam ?? 'sort', props.defaultSort)
  const sortValue = props.columns.find(({ id }) => order === id || order === `-${id}`)?.sort
  const rows = useMemo(
    () => (sortValue ? sortRows(props.rows, sortValue, order.startsWith('-')) : props.rows),
    [props.rows, sortValue, order],
  )
  const selectedCount = useMemo(
    () => (selected?.size ? rows.filter((row) => selected.has(rowKey(row))).length : 0),
    [rows, selected],
  )
  const isNarrow = useStore(isPhone)
  const columns = props.columns.filter(({ optional }) => !(optional && isNarrow))

  const view = useRef<HTMLDivElement>(null)
  const end = useRef<HTMLSpanElement>(null)
  const [topRow, setTopRow] = useState(0)
  const [focus, setFocus] = useState<{ index: number }>()
  const [from, until] = renderedRange(rows.length, topRow, Math.max(innerHeight, screen.height))
  useLayoutEffect(() => {
    if (focus) view.current?.querySelector<HTMLElement>(`[data-index="${focus.index}"]`)?.focus()
  }, [focus])

  const onKeyDown = (event: KeyboardEvent): void => {
    const { target, key } = event
    if (!(target instanceof HTMLElement) || !view.current || target.closest('select, .table dialog')) return
    const row = target.closest<HTMLElement>('[data-index]')
    if (key === 'Enter' && target === row) return row.querySelector<HTMLElement>('.table-link')?.click()
    if (key === 'Tab' && row && until - from < rows.length) {
      // Tab leaves a long table after one row, instead of visiting thousands.
      const edge = [...row.querySelectorAll(CONTROLS)].at(event.shiftKey ? 0 : -1) ?? row
      if (target === edge || (event.shiftKey && target === row)) (event.shiftKey ? view : end).current?.focus()
      return
    }
    const page = Math.floor(view.current.clientHeight / ROW_PX) - 1
    const step = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity }[key]
    if (step === undefined) return
    event.preventDefault()
    const index = Math.max(0, Math.min(rows.length - 1, Number(row?.dataset.index ?? topRow - 1) + step))
    if (index < from || index >= until) setTopRow(index)
    setFocus({ index })
  }

  const sortBy = (next: string): void => {
    setOrder(next)
    view.current?.scrollTo({ top: 0 })
  }

  return (
    <div class="table">
      <div
        ref={view}
        class="table-view"
        role="table"
        aria-label={props.label}
        aria-rowcount={rows.length + 1}
        tabIndex={0}
        style={gridStyle(columns, onSelect !== undefined)}
        onKeyDown={onKeyDown}
        onScroll={(event) => setTopRow(Math.floor(event.currentTarget.scrollTop / ROW_PX))}
      >
        <div class="table-row table-head" role="row" aria-rowindex={1}>
          {onSelect && (
            <div class="table-check" role="columnheader">
              <span class="sr-only">Selected</span>
              <input
                type="checkbox"
                aria-label="Select all"
                checked={selectedCount === rows.length}
                indeterminate={selectedCount > 0 && selectedCount < rows.length}
                onChange={() => onSelect(new Set(selectedCount === rows.length ? [] : rows.map(rowKey)))}
              />
            </div>
          )}
          {columns.map((column) => (
            <Header key={column.id} column={column} order={order} onSort={sortBy} />
          ))}
        </div>
        <div role="rowgroup" style={{ height: `${rows.length * ROW_PX}px`, paddingTop: `${from * ROW_PX}px` }}>
          {rows.slice(from, until).map((row, offset) => (
            <Row key={rowKey(row)} {...props} columns={columns} row={row} index={from + offset} />
          ))}
        </div>
      </div>
      <span ref={end} tabIndex={-1} />
    </div>
  )
}

function gridStyle<R>(columns: readonly Column<R>[], hasCheckboxes: boolean): Record<string, string> {
  const tracks = hasCheckboxes ? [`${CHECKBOX_PX}px`] : []
  let totalPx = hasCheckboxes ? CHECKBOX_PX : 0
  for (const { width, minWidth = COLUMN_MIN_PX, grow = 1 } of columns) {
    tracks.push(width === undefined ? `minmax(${minWidth}px, ${grow}fr)` : `${width}px`)
    totalPx += width ?? minWidth
  }
  return { '--columns': tracks.join(' '), '--columns-width': `${totalPx}px`, '--row-height': `${ROW_PX}px` }
}

function Header<R>({
  column,
  order,
  onSort,
}: {
  column: Column<R>
  order: string
  onSort: (order: string) => void
}): JSX.Element {
  const { id, header, align, sort } = column
  const direction = order === id ? 'ascending' : order === `-${id}` ? 'descending' : undefined
  return (
    <div role="columnheader" class={classes(align && 'is-right')} aria-sort={direction}>
      {sort ? (
        <button type="button" onClick={() => onSort(order === id ? `-${id}` : id)}>
          <span class="truncate">{header}</span>
          {direction && <Icon name={order === id ? 'arrow-up' : 'arrow-down'} />}
        </button>
      ) : (
        header || <span class="sr-only">Actions</span>
      )}
    </div>
  )
}

function Row<R>({
  row,
  index,
  columns,
  rowKey,
  rowHref,
  selected,
  onSelect,
}: TableProps<R> & { row: R; index: number }): JSX.Element {
  const key = rowKey(row)
  const link = rowHref?.(row)
  const isSelected = selected?.has(key) === true
  const open = (event: MouseEvent): void => {
    if (link === undefined || getSelection()?.type === 'Range') return
    const isControl = (part: EventTarget): boolean =>
      part instanceof Element && part.matches('a, button, input, select, .table-check, .table dialog')
    if (event.composedPath().some(isControl)) return
    if (event.ctrlKey || event.metaKey) window.open(link, '_blank', 'noopener')
    else navigate(link)
  }
  const toggle = (): void => {
    const keys = new Set(selected)
    if (!keys.delete(key)) keys.add(key)
    onSelect?.(keys)
  }
  return (
    <div
      class={classes('table-row', link && 'is-link', isSelected && 'is-selected')}
      role="row"
      aria-rowindex={index + 2}
      data-index={index}
      tabIndex={-1}
      onClick={open}
    >
      {onSelect && (
        <div class="table-check" role="cell">
          <input type="checkbox" aria-label={`Select row ${index + 1}`} checked={isSelected} onChange={toggle} />
        </div>
      )}
      {columns.map(({ id, cell, align }, position) => (
        <div key={id} role="cell" class={classes(align && 'is-right')} onPointerEnter={revealClippedText}>
          {position === 0 && link !== undefined ? (
            <a class="table-link" href={link}>
              {cell(row)}
            </a>
          ) : (
            cell(row)
          )}
        </div>
      ))}
    </div>
  )
}

function revealClippedText({ currentTarget: cell }: { currentTarget: HTMLElement }): void {
  if (cell.scrollWidth > cell.clientWidth) cell.title = cell.textContent
  else cell.removeAttribute('title')
}
