pool: general
