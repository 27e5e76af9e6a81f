export { StoredCatalog } from './stored-catalog.ts'
