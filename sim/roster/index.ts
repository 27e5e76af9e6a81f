export { RosterGrid, type RosterGridOptions } from './roster-grid.ts'
