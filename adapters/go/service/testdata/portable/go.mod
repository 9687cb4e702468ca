module portable

go 1.25
