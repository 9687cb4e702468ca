module adapter

go 1.25

require example.org/library v1.0.0
