/* Reproducible logarithms.
 *
 * ln is computed from a series using only basic arithmetic, which IEEE 754 defines to the last bit
 * (the build turns off fused multiply-add). First x is halved into the range [1/sqrt 2, sqrt 2].
 * Then ln x = 2 (z + z^3/3 + z^5/5 + ...), where z = (x - 1)/(x + 1) and |z| < 0.172. */
#include "logarithm.h"

static const double ln_2 = 0x1.62e42fefa39efp-1;

uint32_t log10_ceiling(uint64_t n)
{
    uint32_t digits = 0;
    uint64_t power = 1;
    while (power < n) {
        digits++;
        if (power > UINT64_MAX / 10)
            break;
        power *= 10;
    }
    return digits;
}

uint32_t log2_ceiling(uint64_t n)
{
    uint32_t bits = 0;
    while (bits < 64 && (UINT64_C(1) << bits) < n)
        bits++;
    return bits;
}

double natural_logarithm(double x)
{
    int halvings = 0;
    while (x > 1.4142135623730951) {
        x *= 0.5;
        halvings++;
    }
    double z = (x - 1.0) / (x + 1.0);
    double square = z * z;
    double sum = 0.0;
    for (int power = 25; power >= 1; power -= 2)
        sum = sum * square + 1.0 / power;
    return 2.0 * z * sum + halvings * ln_2;
}
