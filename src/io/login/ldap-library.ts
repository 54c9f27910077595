/** The parts of ldapts that are used. The command has them in a script of their own. */
export { AndFilter, Client, EqualityFilter, FilterParser, OrFilter, ResultCodeError } from 'ldapts';
