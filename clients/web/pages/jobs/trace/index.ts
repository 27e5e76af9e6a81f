export { ComparePage } from './compare-page.tsx'
export { HistoryPage } from './history-page.tsx'
