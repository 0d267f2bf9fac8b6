/* Logarithms for the protocol's formulas. They do not use libm, whose last bits differ between
 * implementations, so that a simulation gives the same result on every machine. */
#ifndef BASE_LOGARITHM_H
#define BASE_LOGARITHM_H

#include <stdint.h>

/* Returns ceil(log10(n)) exactly, and 0 if n is 0. */
uint32_t log10_ceiling(uint64_t n);

/* Returns ceil(log2(n)) exactly, and 0 if n is 0. */
uint32_t log2_ceiling(uint64_t n);

/* Returns ln(x) for a finite x >= 1, accurate to about one unit in the last place. */
double natural_logarithm(double x);

#endif
