export { LinkMonitor } from './link-monitor.ts'
