export { uninstall } from './uninstall.ts'
