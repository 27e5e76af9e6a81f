import { numberedColumns } from '../../../sim/scenario/grids/numbered-columns.ts'
import { columnSuite } from '../../suite/column.ts'

columnSuite(numberedColumns)
