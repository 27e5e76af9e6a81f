export { Driver, GRID_PROTOCOL } from './driver.ts'
