import type { JSX } from 'preact'
import { usePath } from '../../lib/index.ts'
import { JobPage } from './job/index.ts'
import { ListPage } from './list/index.ts'
import { SubmitPage } from './submit/index.ts'
import { ComparePage, HistoryPage } from './trace/index.ts'

export function Main(): JSX.Element {
  const [id] = usePath()
  if (id === undefined) return <ListPage />
  if (id === 'compare') return <ComparePage />
  if (id === 'history') return <HistoryPage />
  return id === 'new' ? <SubmitPage /> : <JobPage key={id} name={id} />
}
