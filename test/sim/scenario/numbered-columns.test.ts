import { numberedColumns } from '../../../sim/scenario/numbered-columns.ts'
import { columnSuite } from '../../suite/column.ts'

columnSuite(numberedColumns)
