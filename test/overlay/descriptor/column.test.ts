import { plainColumns } from '../../../overlay/descriptor/index.ts'
import { columnSuite } from '../../suite/column.ts'

columnSuite(() => plainColumns)
