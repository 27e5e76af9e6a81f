export { S3Gateway } from './gateway.ts'
